package probe

import (
	"cmp"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

const uploadSize = 1 << 20

// withEditors adds five signed-in clients. Every two seconds, one of them starts an upload and sends it.
func (w *world) withEditors() *world {
	turn := 0
	w.also = func() []call {
		if w.now.UnixMilli()%2000 != 0 {
			return nil
		}
		turn++
		editor := address(1<<16 + turn%5)
		return []call{{editor, http.MethodPost, "/files/new"}, {editor, http.MethodPut, w.uploadPath()}}
	}
	w.details = func(c call, _ bool, r *traffic.Request) http.Header {
		if strings.HasPrefix(c.path, "/files/") {
			r.Header.Set("Authorization", "Bearer token")
			r.ContentLength = uploadSize
		}
		return nil
	}
	return w
}

// uploadPath returns a path that only the current editor uses.
func (w *world) uploadPath() string { return "/files/" + strings.Repeat("a", int(w.now.Unix()/2%50)+1) }

// edit changes the requests that match, and the headers of their responses.
func (w *world) edit(matches func(call) bool, f func(changed bool, r *traffic.Request) http.Header) {
	usual := w.details
	w.details = func(c call, changed bool, r *traffic.Request) http.Header {
		usual(c, changed, r)
		if !matches(c) {
			return nil
		}
		return f(changed, r)
	}
}

func upload(c call) bool    { return c.method == http.MethodPut }
func newUpload(c call) bool { return c.path == "/files/new" }
func inbox(c call) bool     { return c.path == "/inbox" }
func search(c call) bool    { return c.path == "/search" }

func everyOther(matches func(call) bool) func(call) bool {
	n := 0
	return func(c call) bool {
		if !matches(c) {
			return false
		}
		n++
		return n%2 == 0
	}
}

func rejecting(status int, matches func(call) bool) func(*world) {
	return func(w *world) { w.origin = failing(response{status: status}, matches) }
}

// asBefore makes the old origin fail like the new one.
func asBefore(prepare func(*world)) func(*world) {
	return func(w *world) {
		prepare(w)
		origin := w.origin
		w.origin = func(c call, _ bool) response { return origin(c, true) }
	}
}

// readingInbox lets the editors read a page with their credentials. After the change, the requests that
// match get the status.
func readingInbox(status int, matches func(call) bool) func(*world) {
	return func(w *world) {
		uploads := w.also
		w.also = func() []call {
			calls := uploads()
			if calls == nil {
				return nil
			}
			return append(calls, call{calls[0].client, http.MethodGet, "/inbox"})
		}
		w.edit(inbox, func(_ bool, r *traffic.Request) http.Header {
			r.Header.Set("Authorization", "Bearer token")
			return nil
		})
		rejecting(status, matches)(w)
	}
}

func sendingWeakTags(tag string) func(*world) {
	return func(w *world) {
		rejecting(http.StatusPreconditionFailed, everyOther(upload))(w)
		w.edit(upload, func(_ bool, r *traffic.Request) http.Header {
			r.Header.Set("If-Match", tag)
			return nil
		})
	}
}

func locating(before, after string) func(*world) {
	return func(w *world) {
		w.edit(newUpload, func(changed bool, _ *traffic.Request) http.Header {
			if changed {
				return http.Header{"Location": {after}}
			}
			return http.Header{"Location": {before}}
		})
	}
}

func TestKnownFailuresAfterARestart(t *testing.T) {
	blockingUploads := func() *zone.Zone { return blocking(originAt("127.0.0.2:80"), "/files/new") }
	for name, c := range map[string]struct {
		next    func() *zone.Zone // movedOrigin by default
		prepare func(*world)
		want    evidence.Signal // empty if the change must stay
	}{
		"a rare page is rejected":    {nil, rejecting(400, search), evidence.ClientErrors},
		"uploads are not found":      {nil, rejecting(404, upload), evidence.ClientErrors},
		"uploads crash":              {nil, rejecting(500, upload), evidence.ServerErrors},
		"tokens are rejected":        {nil, readingInbox(401, inbox), evidence.ClientErrors},
		"sessions are ignored":       {nil, readingInbox(302, inbox), evidence.OriginRedirects},
		"uploads lose their session": {nil, rejecting(401, upload), evidence.ClientErrors},
		"only an upload in progress succeeds": {nil, func(w *world) {
			settled := w.now.Add(2*time.Minute + 3*time.Second)
			rejecting(401, func(c call) bool { return upload(c) && w.now.After(settled) })(w)
		}, evidence.ClientErrors},
		"some uploads are too large":   {nil, rejecting(413, everyOther(upload)), evidence.ClientErrors},
		"tags have become weak":        {nil, sendingWeakTags(`W/"1"`), evidence.ClientErrors},
		"editors are blocked":          {blockingUploads, func(*world) {}, evidence.Blocked},
		"the origin names itself":      {nil, locating("/files/1", "http://127.0.0.3:80/files/1"), evidence.OriginLocation},
		"the origin names its backend": {nil, locating("/files/1", "http://registry:5000/files/1"), evidence.OriginLocation},
		"issued URLs are often unknown": {nil, func(w *world) {
			rejecting(404, everyOther(upload))(w)
			w.edit(newUpload, func(bool, *traffic.Request) http.Header { return http.Header{"Location": {w.uploadPath()}} })
		}, evidence.ClientErrors},
		"CORS is repeated": {nil, func(w *world) {
			w.edit(search, func(changed bool, r *traffic.Request) http.Header {
				r.Header.Set("Origin", "https://app.example.org")
				if changed {
					return http.Header{"Access-Control-Allow-Origin": {"*", "*"}}
				}
				return nil
			})
		}, evidence.RepeatedCORS},

		"nothing fails":                           {nil, func(*world) {}, ""},
		"some sessions have expired":              {nil, readingInbox(302, func(c call) bool { return inbox(c) && c.client != address(1<<16) }), ""},
		"editors have conflicts":                  {nil, asBefore(sendingWeakTags(`"1"`)), ""},
		"some uploads are invalid":                {nil, asBefore(rejecting(400, everyOther(upload))), ""},
		"a release has dropped a script":          {nil, rejecting(404, func(c call) bool { return c.path == "/static/app.js" }), ""},
		"some files are gone":                     {nil, asBefore(rejecting(404, everyOther(upload))), ""},
		"passwords are wrong":                     {nil, rejecting(401, func(c call) bool { return c.path == "/login" }), ""},
		"the origin has always named itself":      {nil, locating("http://127.0.0.2:80/files/1", "http://127.0.0.3:80/files/1"), ""},
		"some uploads have always been too large": {nil, asBefore(rejecting(413, everyOther(upload))), ""},
		"the old origin has lost the page too": {nil, func(w *world) {
			lostAt := w.now.Add(2 * time.Minute)
			w.origin = func(c call, _ bool) response {
				if search(c) && w.now.After(lostAt) {
					return response{status: http.StatusNotFound}
				}
				return response{}
			}
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			next := movedOrigin
			if c.next != nil {
				next = c.next
			}
			w := newWorld(t, 1, 1, next()).withEditors()
			w.restarts = true
			c.prepare(w)
			f, after := w.publish().watch(time.Minute)
			if got := cmp.Or(f, new(evidence.HealthFinding)); got.Signal != c.want {
				t.Fatalf("after %s, got %+v, want the signal %q", after, f, c.want)
			}
			if f == nil {
				return
			}
			w.criteria.Consents = map[string]evidence.Consent{f.Zone: {Accepted: []string{f.Effect.Accept}}}
			w.wantNoHarm(t)
		})
	}
}

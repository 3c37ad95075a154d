package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

// localTransport serves requests without a network, so that tests can run in virtual time.
type localTransport http.HandlerFunc

func (h localTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), r.Context().Err()
}

func respond(w http.ResponseWriter, status int, body string) {
	if w.Header().Set("Content-Type", "application/json"); status >= 400 {
		w.Header().Set("Content-Type", "application/problem+json")
	}
	w.WriteHeader(status)
	_, _ = io.WriteString(w, body)
}

// withWhoami makes h pass for a current control plane.
func withWhoami(h localTransport) localTransport {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/whoami" {
			h(w, r)
			return
		}
		respond(w, 200, fmt.Sprintf(`{"admission":%d}`, client.Admission))
	}
}

// runAgainst runs a command line and returns its exit code, its output and its duration.
func runAgainst(t *testing.T, line string, h localTransport) (exit int, output string, took time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		began := time.Now()
		exit = Run(t.Context(), strings.Fields(line), Env{
			Stdout: &out, Stderr: &out, Transport: withWhoami(h), Environ: []string{"GUARDYN_API_URL=http://127.0.0.1:1", "GUARDYN_TOKEN=t"},
		})
		output, took = out.String(), time.Since(began)
	})
	return exit, output, took
}

func TestPublishHonoursRetryAfter(t *testing.T) {
	for flags, want := range map[string]struct {
		exit int
		took time.Duration
		says string
	}{
		"":                     {1, 0, "wait with --wait"},
		"--wait":               {0, 14 * time.Second, "is live on 1 node"},
		"--wait --timeout 10s": {1, 7 * time.Second, "nothing was queued"},
	} {
		refusals := 2
		exit, output, took := runAgainst(t, "record add example.com www A 192.0.2.1 --publish "+flags, func(w http.ResponseWriter, r *http.Request) {
			const served = `{"id":"c","state":"served","nodes":1,"serving":1}`
			switch refusals--; {
			case refusals >= 0:
				w.Header().Set("Retry-After", "7")
				respond(w, 429, `{"code":"change_rate"}`)
			case r.Method == http.MethodPost:
				respond(w, 200, `{"change":`+served+`}`)
			default:
				respond(w, 200, served)
			}
		})
		if exit != want.exit || took != want.took || !strings.Contains(output, want.says) {
			t.Errorf("%q: exit %d after %s, want %+v\n%s", flags, exit, took, want, output)
		}
	}
}

func TestShortTimeoutStillReadsTheState(t *testing.T) {
	for command, state := range map[string]string{
		"change wait 01890a5d-ac96-774b-bcce-b302099a8057": `{"id":"c","state":"queued"}`,
		"rollout wait": `{"id":"r","state":"proposed","open":true}`,
	} {
		for delay, want := range map[time.Duration]int{time.Second: 5, time.Hour: 1} {
			exit, output, took := runAgainst(t, command+" --timeout 300ms", func(w http.ResponseWriter, r *http.Request) {
				select {
				case <-time.After(delay):
					respond(w, 200, state)
				case <-r.Context().Done():
				}
			})
			if exit != want || took > 5*time.Second {
				t.Errorf("%s with a delay of %s: exit %d after %s, want %d\n%s", command, delay, exit, took, want, output)
			}
		}
	}
}

func TestChangeWait(t *testing.T) {
	const down = ""
	queued, trial := `"state":"queued"`, `"state":"on_trial","version":4,"nodes":2,"serving":1`
	behind, served := `"state":"published","version":4,"nodes":2,"serving":1`, `"state":"served","version":4,"nodes":2,"serving":2`
	for _, tt := range []struct {
		name, flags string
		states      []string // each lasts 90 seconds, and the last one for ever
		exit        int
		says        string
	}{
		{"a long queue and an outage", "-v", []string{queued, queued, down, trial, queued, behind, served}, 0, "on trial in v4, on 1 of 2 nodes"},
		{"a lasting outage", "", []string{queued, down}, 1, "the outcome of change c is unknown"},
		{"a node stays behind", "", []string{behind}, 1, "reached only 1 of 2 nodes"},
		{"timeout in the queue", "--timeout 1m", []string{queued}, 5, "gdn undo c"},
		{"timeout on trial", "--timeout 1m", []string{trial}, 5, "its rollout continues"},
		{"reverted", "", []string{trial, `"state":"reverted","version":4,"reason":{"code":"harmful","message":"502s"}`}, 4, "was reverted: 502s"},
		{"refused at its turn", "", []string{queued, `"state":"failed","reason":{"code":"rolled_back"}`}, 1, "the action republish"},
	} {
		var first time.Time
		exit, output, _ := runAgainst(t, "change wait c "+tt.flags, func(w http.ResponseWriter, _ *http.Request) {
			if first.IsZero() {
				first = time.Now()
			}
			i := min(int(time.Since(first)/(90*time.Second)), len(tt.states)-1)
			if tt.states[i] == down {
				respond(w, 503, `{"code":"unavailable"}`)
				return
			}
			respond(w, 200, fmt.Sprintf(`{"id":"c","seen":"%d",%s}`, i, tt.states[i]))
		})
		if exit != tt.exit || !strings.Contains(output, tt.says) || strings.Contains(output, "is live") != (exit == 0) {
			t.Errorf("%s: exit %d, want %d and %q\n%s", tt.name, exit, tt.exit, tt.says, output)
		}
	}
}

// A retry without the rejected option could publish without the checks that it asks for.
func TestUnknownInputAsksForAnUpgradeAndIsNotRetried(t *testing.T) {
	for _, tt := range []struct {
		path    string
		status  int
		refusal string
	}{
		{"/v1/config/impact", 400, `{"code":"bad_query","errors":[{"code":"unknown_parameter"}]}`},
		{"/v1/config/apply", 422, `{"code":"problems","errors":[{"code":"unknown_member"}]}`},
	} {
		refused := 0
		exit, output, _ := runAgainst(t, "apply --safe", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == tt.path {
				refused++
				respond(w, tt.status, tt.refusal)
				return
			}
			respond(w, 200, `{"content_hash":"content","plan_hash":"plan"}`)
		})
		if exit != 1 || refused != 1 || !strings.Contains(output, "upgrade the control plane") {
			t.Errorf("%s: exit %d after %d refusals, want 1 after 1, and a hint\n%s", tt.path, exit, refused, output)
		}
	}
}

package traffic

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
	"github.com/guardyn-edge/guardyn/zone"
)

// sendFrom sends a request such as "GET /a?b" from each of several clients.
func (s *agedSite) sendFrom(clients int, line string, status int) {
	method, target, _ := strings.Cut(line, " ")
	for i := range clients {
		r := Request{Method: method, Peer: netip.AddrFrom4([4]byte{203, 0, 113, byte(i)})}
		r.Path, r.Query, _ = strings.Cut(strings.ReplaceAll(target, "{}", fmt.Sprint(i)), "?")
		s.taken.Store(0)
		s.sweep(false) // so that every request is sampled
		s.send(r, status)
	}
}

func (s *agedSite) listed() (all []string) {
	for _, e := range Learned(s.Recorder, s.view.Host(agedHost)) {
		text := fmt.Sprint(e.Method, " ", e.Path, " ", e.Status)
		if e.Type != 0 {
			text = e.Name + " " + dns.TypeToString[e.Type]
		}
		if e.Parameters != "" {
			text += " with " + e.Parameters
		}
		if e.Public() {
			text += " public"
		}
		all = append(all, text)
	}
	return all
}

func TestWhatIsLearned(t *testing.T) {
	for name, c := range map[string]struct {
		visits func(*agedSite)
		want   string
	}{
		"one client":      {func(s *agedSite) { s.sendFrom(1, "GET /mine/a.ics", 200) }, "GET /*.ics 200"},
		"two clients":     {func(s *agedSite) { s.sendFrom(2, "GET /a", 200) }, "GET /* 200"},
		"three clients":   {func(s *agedSite) { s.sendFrom(3, "GET /a?q={}", 200) }, "GET /a 200 with q public"},
		"private names":   {func(s *agedSite) { s.sendFrom(3, "GET /a?p{}=1&shared&utm_source=a", 200) }, "GET /a 200 public"},
		"shared folder":   {func(s *agedSite) { s.sendFrom(3, "PUT /dav/user{}", 201) }, "PUT /* 201, PUT /dav/* 201"},
		"shared secret":   {func(s *agedSite) { s.sendFrom(3, "GET /A1b2C3d4E5f6G7h8", 200) }, "GET /* 200"},
		"short secret":    {func(s *agedSite) { s.sendFrom(3, "GET /s/Xk3fPq9LmZt7aBc", 200) }, "GET /* 200, GET /s/* 200"},
		"email address":   {func(s *agedSite) { s.sendFrom(3, "GET /ann@example.com", 200) }, "GET /* 200"},
		"signed URL":      {func(s *agedSite) { s.sendFrom(3, "GET /a?token=t", 200) }, "GET /a 200"},
		"closed":          {func(s *agedSite) { s.sendFrom(3, "GET /metrics", 403) }, "GET /metrics 403 public"},
		"server error":    {func(s *agedSite) { s.sendFrom(3, "GET /a", 500) }, ""},
		"fallback page":   {func(s *agedSite) { s.sendFrom(3, "GET /.env", 200) }, ""},
		"deleted page":    {func(s *agedSite) { s.sendFrom(3, "GET /", 200); s.sendFrom(1, "GET /", 404) }, "GET / 404"},
		"one missing key": {func(s *agedSite) { s.sendFrom(3, "GET /", 200); s.sendFrom(1, "GET /?id=0", 404) }, "GET / 200 public, GET / 404"},
	} {
		s := newAgedSite(t, 1)
		if c.visits(s); strings.Join(s.listed(), ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, s.listed(), c.want)
		}
	}
}

func TestOnlyConfiguredNamesAreLearned(t *testing.T) {
	s := newAgedSite(t, 1)
	s.view = viewOf(t, nil, 1, 1, func(z *zone.Zone) { addHost(z, "*.users"); addHost(z, "once") })
	for _, label := range []string{"www", "www", "once", "ann.users", "ann.users"} {
		wire, _ := rrset.AppendWire(nil, label+".z0.example")
		s.Query(s.view.Host(agedHost), 1, wire, dns.TypeA)
	}
	if got, want := strings.Join(s.listed(), ", "), "*.users.z0.example A, www.z0.example A"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	wire, _ := rrset.AppendWire(nil, "once.z0.example")
	for i := range 600 {
		s.learnQuery(s.state(s.view.Host(agedHost)), s.view.Host(agedHost), wire, uint16(1000+i/2))
	}
	if all := s.listed(); len(all) != 2 || !slices.Contains(all, "www.z0.example A") {
		t.Errorf("%d entries, so questions without an answer were learned", len(all))
	}
}

func TestListsAreStoredAndExpire(t *testing.T) {
	s := newAgedSite(t, 2)
	s.sendFrom(3, "GET /a", 200)
	s.sendFrom(3, "POST /b", 401)
	data := EncodeLists(s.Recorder)
	restart := func(after time.Duration, change func(*zone.Zone)) *agedSite {
		next := newAgedSite(t, 2)
		next.view, next.time = viewOf(t, nil, 1, 2, change), s.time.Add(after)
		if err := RestoreLists(next.Recorder, next.view, data); err != nil {
			t.Fatal(err)
		}
		return next
	}
	next := restart(learned.MaxAge-2*time.Hour, nil)
	if samples := next.after(0); !slices.Equal(next.listed(), s.listed()) || len(samples) != 2 {
		t.Errorf("restored %q as %d samples, want %q", next.listed(), len(samples), s.listed())
	}
	if next.after(3 * time.Hour); next.listed() != nil || next.listBytes.Used() != 0 {
		t.Errorf("after a week: %q in %d bytes", next.listed(), next.listBytes.Used())
	}
	for name, gone := range map[string]*agedSite{
		"expired":      restart(learned.MaxAge+time.Hour, nil),
		"no_replay":    restart(0, func(z *zone.Zone) { z.Settings.NoReplay = true }),
		"another zone": restart(0, func(z *zone.Zone) { z.ID = "1" + z.ID[1:] }),
	} {
		if gone.listed() != nil || VersionOfLists(gone.Recorder).Drops == 0 {
			t.Errorf("%s: restored %q, or left it on disk", name, gone.listed())
		}
	}
}

func TestListsAreBounded(t *testing.T) {
	const zones = 200
	s := newAgedSite(t, zones)
	s.sendFrom(3, "GET /quiet/page", 200)
	s.sendFrom(3, "GET /private", 401)
	long := strings.Repeat("x-", longestLearnedPath/2-10)
	fill := func(host string, n int) {
		for i := range n {
			for status, path := range map[int]string{200: "/busy/", 404: "/missing/"} {
				for client := range privacy.PublicClients {
					r := Request{Method: http.MethodGet, Host: host, Path: fmt.Sprint(path, i, "/", long), Peer: netip.AddrFrom4([4]byte{203, 0, 113, byte(client)})}
					v := Visit{recorder: s.Recorder, state: s.state(s.view.Host(host)), start: s.time}
					v.history, v.sample.data = &hostCounts{name: host}, r.pack()+string(new(Response).packNumbers())
					v.learn(status)
				}
			}
		}
	}
	fill(agedHost, 600)
	if all := s.listed(); len(all) != 256+64 || !slices.Contains(all, "GET /quiet/page 200 public") || !slices.Contains(all, "GET /private 401 public") {
		t.Errorf("%d entries, or a busy part of the site has displaced a quiet one", len(all))
	}
	for i := range zones {
		fill(fmt.Sprintf("www.z%d.example", i), 30)
	}
	if used, size := s.listBytes.Used(), len(EncodeLists(s.Recorder)); used > MaxLearnedMemory || used < MaxLearnedMemory*9/10 || size > 2*MaxLearnedMemory {
		t.Errorf("the lists use %d bytes, and %d on disk", used, size)
	}
	last := fmt.Sprintf("www.z%d.example", zones-1)
	s.after(0)
	if fill(last, 1); len(Learned(s.Recorder, s.view.Host(last))) == 0 {
		t.Error("the first zones have left no memory for the last")
	}
}

package drill

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// A company has 30 sites in the drill's zone, each with visitors. Its people publish with --now.
type company struct {
	*drill
	servers map[string]*server // the first origin of each site, by label
}

const companySites = 30

// The first sites have a part in the drills.
var namedSites = []string{"pay", "blog", "hr", "shop", "retired"}

func labelOf(i int) string {
	if i < len(namedSites) {
		return namedSites[i]
	}
	return fmt.Sprintf("site%02d", i)
}

func hostOf(label string) string { return label + "." + rig.Zone }
func urlOf(label string) string  { return "http://" + hostOf(label) }

// office serves every site. Only the server keeps strangers from /reports/pay.
func office(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
	switch path := r.URL.Path; {
	case path == "/", path == "/about", path == "/orders", strings.HasPrefix(path, "/invoice/"):
		respond(w, typeHTML, heading(r.Host+path))
	case path == "/api/items":
		respond(w, typeJSON, `{"items":[1]}`)
	case path == "/reports/pay":
		status(http.StatusForbidden)(w, r, random)
	default:
		status(http.StatusNotFound)(w, r, random)
	}
}

// A server is an origin whose application can be replaced while it runs.
type server struct {
	address  string
	app      atomic.Pointer[application]
	visits   atomic.Int64 // requests by visitors
	repeated atomic.Int64 // requests by the nodes themselves
	stop     func()
}

func (s *server) run(app application) { s.app.Store(&app) }

func (c *company) start(app application) *server {
	s := new(server)
	s.run(app)
	var mu sync.Mutex
	seeds := c.newRandom()
	listener, err := c.Local.Listen(":0")
	c.Must(listener, err)
	running := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		random := split(seeds)
		mu.Unlock()
		if strings.HasPrefix(r.UserAgent(), "Mozilla") && r.Header.Get("X-Guardyn-Repeat") == "" {
			s.visits.Add(1)
		} else {
			s.repeated.Add(1)
		}
		(*s.app.Load())(w, r, random)
	})}
	go func() { _ = running.Serve(listener) }()
	s.address, s.stop = listener.Addr().String(), func() { _ = running.Close() }
	c.t.Cleanup(s.stop)
	return s
}

// newCompany publishes the sites. They have no visitors yet.
func newCompany(d *drill) *company {
	c := &company{drill: d, servers: map[string]*server{}}
	for i := range companySites {
		label := labelOf(i)
		c.servers[label] = c.start(office)
		d.gdn("", "site", "add", hostOf(label), "--no-tls", "--origin", c.servers[label].address)
	}
	for _, user := range []string{"leaver", "stayer"} {
		d.gdn("secret\n", "site", "set", hostOf("hr"), "--user", user)
	}
	d.Publish()
	return c
}

// visit gives a site readers, and customers who also place orders.
func (c *company) visit(label string, rate float64) {
	c.invite(audience{label, rate, func(v *visit) {
		path := pick(v, "/", "/about")
		v.open(urlOf(label)+path, hostOf(label)+path)
		if v.IntN(2) == 0 {
			v.load(http.MethodGet, urlOf(label)+"/api/items", "", typeJSON, "items")
			v.load(http.MethodPost, urlOf(label)+"/orders", "item=1", typeHTML, "/orders")
		}
	}})
}

// openForBusiness gives every public site visitors for a minute, and the busy ones more.
func (c *company) openForBusiness(busy ...string) {
	for i := range companySites {
		if label := labelOf(i); label != "hr" && label != "retired" {
			c.visit(label, 0.15)
		}
	}
	for _, label := range busy {
		c.visit(label, 2)
	}
	time.Sleep(time.Minute)
	synctest.Wait()
	c.wantNoFailedVisit("before the change")
}

func (c *company) wantNoFailedVisit(when string, excused ...string) {
	_, failures := c.tally.take()
	c.report(when, failures, excused)
}

// scan makes one address request n missing pages of a site, after a delay.
func (c *company) scan(label string, delay time.Duration, n int) {
	c.repeat("scanner", delay, n, 100*time.Millisecond, func(v *visit) {
		path := pick(v, "/wp-login.php", "/.env", "/xmlrpc.php", fmt.Sprint("/backup", v.IntN(100), ".zip"))
		v.become(attackerAddress, "zgrab/0.x").fetch(http.MethodGet, urlOf(label)+path, "")
	})
}

// A job is a command that has ended.
type job struct {
	*applied
	took time.Duration
}

func (j job) prints(text string) bool { return strings.Contains(string(j.output), text) }

var undoOffer = regexp.MustCompile(`gdn undo ([0-9a-f-]+)`)

// offeredUndo returns the ID in the first undo that j has printed, or "".
func (j job) offeredUndo() string {
	if m := undoOffer.FindStringSubmatch(string(j.output)); m != nil {
		return m[1]
	}
	return ""
}

func (c *company) do(command string) job {
	began := time.Now()
	result := c.run(c.ctx, c.API, strings.Fields(command)...)
	c.t.Logf("gdn %s: exit code %d after %.0f s\n%s", command, result.exit, time.Since(began).Seconds(), result.output)
	return job{result, time.Since(began)}
}

func (c *company) must(command string) job {
	c.t.Helper()
	j := c.do(command)
	if j.exit != 0 {
		c.t.Fatalf("gdn %s failed", command)
	}
	return j
}

func move(label string, to *server) string {
	return "site set " + hostOf(label) + " --origin " + to.address + " --now"
}

// together runs commands that join the queue in their order, and share a version. The result waits for them.
func (c *company) together(commands ...string) (wait func() []job) {
	c.must("change freeze -m drill")
	jobs := make([]job, len(commands))
	var running sync.WaitGroup
	for i, command := range commands {
		running.Go(func() { jobs[i] = c.do(command) })
		for len(c.openChanges()) <= i {
			time.Sleep(100 * time.Millisecond)
		}
	}
	c.must("change resume")
	c.t.Cleanup(running.Wait)
	return func() []job {
		running.Wait()
		return jobs
	}
}

func (c *company) openChanges() []client.Change {
	open, err := c.API.Changes(c.ctx, client.ChangeOptions{Open: true})
	c.Must(open, err)
	return open.Items
}

// awaitTrial returns once the nodes serve a change provisionally.
func (c *company) awaitTrial() {
	c.awaitChanges(func(open []client.Change) bool {
		return len(open) > 0 && open[0].State == client.ChangeOnTrial && open[0].Serving == len(c.Nodes)
	})
}

func (c *company) awaitConfirmation() {
	c.awaitChanges(func(open []client.Change) bool { return len(open) == 0 })
}

func (c *company) awaitChanges(done func(open []client.Change) bool) {
	for limit := time.Now().Add(time.Minute); !done(c.openChanges()); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(limit) {
			c.t.Fatalf("the open changes are still %+v", c.openChanges())
		}
	}
}

func (c *company) setBakes(onHarm string) {
	_, _, err := c.API.PutClusterSettings(c.ctx, bakesThat(onHarm), client.WriteOptions{})
	c.Must(nil, err)
}

// statusOf returns the status that each node sends for a URL, or 0 if they differ.
func (c *company) statusOf(url string, headers ...string) (status int) {
	for i, n := range c.Nodes {
		resp, _, err := n.Request(url, headers...)
		c.Must(resp, err)
		if i > 0 && resp.StatusCode != status {
			return 0
		}
		status = resp.StatusCode
	}
	return status
}

// isServing reports whether s gets visitors during the next seconds.
func (s *server) isServing() bool {
	before := s.visits.Load()
	time.Sleep(5 * time.Second)
	return s.visits.Load() > before
}

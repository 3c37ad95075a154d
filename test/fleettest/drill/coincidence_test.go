package drill

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"text/tabwriter"
	"time"

	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// These drills publish a good change, and let an unrelated event hit the old and the new origin alike.

const (
	history     = 2 * time.Minute
	eventLength = 40 * time.Second
	pollTime    = 25 * time.Second
	itemCount   = 12
)

// portal is a small site. Its front page is the only one that a node may request for members.
var portal = status(404).
	except(`^GET /(|items/(\d|1[01]))$`, func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		respond(w, typeHTML, page("Portal "+r.URL.Path, "", random))
	}).
	except(`^GET /static/app\.js`, fixed(typeScript, script)).
	except(`^GET /static/app\.css`, fixed(typeStyle, style)).
	except(`^GET /api/`, fixed(typeJSON, `{"unread":1}`)).
	except(`^GET /bus`, fixed(typeJSON, `{}`).slowerBy(pollTime)).
	except(`^GET /stream`, func(w http.ResponseWriter, r *http.Request, _ *rand.Rand) {
		w.Header().Set("Content-Type", "text/event-stream")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})

// A coincidence is a drill on the portal.
type coincidence struct {
	*drill
	members bool // eight signed-in clients use it, instead of 40 anonymous ones
	// shared replaces the portal on both origins, and retired on the old one.
	shared, retired atomic.Pointer[application]
	closingAt       atomic.Pointer[time.Time] // when clients begin to close their tabs
}

// An event does not depend on the change. Its steps run before the history, just before the apply, and
// during the bake. Each may be nil.
type event struct {
	name                    string
	before, meanwhile, then func(*coincidence)
	watch                   time.Duration // after the last step, if that needs over 90 s
	onlyMoves               bool
	// inferred means that the old front page stays healthy, so that members lose a change of the backend.
	inferred bool
}

var slowSpell = lasting(eventLength, portal.slowerBy(400*time.Millisecond))

var events = []event{
	{name: "slow spell", then: slowSpell},
	{name: "database down", then: lasting(eventLength, status(500))},
	{name: "release breaks the API", then: lasting(eventLength, portal.except(" /api/", status(500))), inferred: true},
	{name: "a quarter fail", then: lasting(eventLength, portal.failingWith(502, 0.25))},
	{name: "crawler", then: (*coincidence).crawlDeadLinks},
	{name: "restart", then: lasting(8*time.Second, status(503))},
	{name: "steady errors", before: steadyErrors},
	{name: "pause in the trial", before: func(c *coincidence) { c.invite(audience{"users", 13, c.browse}) }, meanwhile: (*coincidence).pauseOnce},
	{name: "quiet event streams", before: (*coincidence).openStreams, watch: 7 * time.Minute},
	{name: "tabs close", before: (*coincidence).poll, then: (*coincidence).closeTabs, watch: 2 * time.Minute},
	{name: "old origin returns 500", then: retire(status(500)), onlyMoves: true},
	{name: "old origin returns 404", then: retire(status(404)), onlyMoves: true},
}

func steadyErrors(c *coincidence) { c.shared.Store(new(portal.failing(0.05))) }

func lasting(length time.Duration, app application) func(*coincidence) {
	return func(c *coincidence) { c.shared.Store(new(app.from(time.Now().Add(length), portal))) }
}

// retire stops the old application. The new one then has a slow spell.
func retire(remains application) func(*coincidence) {
	return func(c *coincidence) {
		c.retired.Store(&remains)
		slowSpell(c)
	}
}

func (c *coincidence) crawlDeadLinks() {
	c.repeat("crawler", 0, int(eventLength.Seconds()), time.Second, func(v *visit) {
		v.become(fmt.Sprint("47.128.", v.IntN(8), ".7"), "ExampleBot/1.0")
		v.fetch(http.MethodGet, fmt.Sprint(wwwURL, "/items/", itemCount+v.IntN(5000)), "")
	})
}

// pauseOnce holds all requests up for 2 s, as a garbage collection does.
func (c *coincidence) pauseOnce() {
	start := time.Now().Add(2 * time.Second)
	paused := func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		portal.slowerBy(time.Until(start.Add(2*time.Second)))(w, r, random)
	}
	c.shared.Store(new(portal.from(start, paused)))
}

// openStreams starts 14 clients whose streams the node ends after five idle minutes.
func (c *coincidence) openStreams() {
	for i := range 14 {
		// These reconnect soon after the change, and none has been cut off before it.
		first := history + 20*time.Second
		c.repeat("streams", time.Duration(i)*3*time.Second, 1, 0, func(v *visit) {
			for v.timeout = first; v.ctx.Err() == nil; v.timeout = time.Hour {
				c.identify(v, i).fetch(http.MethodGet, wwwURL+"/stream", "")
				v.reconnect()
			}
		})
	}
}

// poll starts ten clients that repeat a long poll until their tab closes.
func (c *coincidence) poll() {
	for i := range 10 {
		c.repeat("polls", time.Duration(i)*time.Second, 1, 0, func(v *visit) {
			for v.timeout = time.Minute; v.err == nil; {
				if first := c.closingAt.Load(); first != nil {
					v.timeout = time.Until(first.Add(time.Duration(i) * 5 * time.Second))
				}
				c.identify(v, i).fetch(http.MethodGet, fmt.Sprint(wwwURL, "/bus?tab=", i), "")
			}
			v.err = nil
		})
	}
}

func (c *coincidence) closeTabs() { c.closingAt.Store(new(time.Now().Add(pollTime))) }

// reconnect closes the connections of a visit, and forgets its failure.
func (v *visit) reconnect() {
	for _, conn := range v.conns {
		_ = conn.Close()
	}
	clear(v.conns)
	v.err = nil
	pause(v.ctx, time.Second)
}

func (c *coincidence) identify(v *visit, person int) *visit {
	v.become(fmt.Sprint("81.7.", person, ".17"), v.agent)
	if c.members {
		v.user = fmt.Sprint("member", person)
		v.signedIn()
	}
	return v
}

func (c *coincidence) browse(v *visit) {
	people := 40
	if c.members {
		people = 8
	}
	c.identify(v, v.IntN(people))
	switch path := pick(v, "/", "/api/inbox", "/items/", "/items/"); path {
	case "/api/inbox":
		v.load(http.MethodGet, wwwURL+path, "", typeJSON, "unread", "Accept", typeJSON)
	case "/items/":
		v.open(fmt.Sprint(wwwURL, path, v.IntN(itemCount)), "Portal")
	default:
		v.open(wwwURL+path, "Portal")
	}
}

// origin returns the portal, unless one of the replacements is set.
func origin(replacements ...*atomic.Pointer[application]) application {
	return func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		app := portal
		for _, other := range replacements {
			if other := other.Load(); other != nil {
				app = *other
			}
		}
		app(w, r, random)
	}
}

type goodChange string

const (
	equalOrigin   goodChange = "move"
	requestHeader goodChange = "request header"
	longerTimeout goodChange = "longer timeout"
)

func (c *coincidence) save(change goodChange) {
	switch change {
	case equalOrigin:
		moveTo("default", origin(&c.shared))(c.drill)
	case requestHeader:
		addRules("transform_request", setHeader(onWWW, "X-Tier", "edge"))(c.drill)
	case longerTimeout:
		tune("default", "timeouts: {response_header: 2m}")(c.drill)
	}
}

func (c *coincidence) do(step func(*coincidence)) {
	if step != nil {
		step(c)
	}
}

// startPortal returns once the site has its history.
func startPortal(t *testing.T, shape fleet, members bool, before func(*coincidence)) *coincidence {
	c := &coincidence{drill: newDrill(t, shape, withTraffic), members: members}
	moveTo("default", origin(&c.shared, &c.retired))(c.drill)
	c.Publish()
	c.invite(audience{"users", 2, c.browse})
	c.do(before)
	time.Sleep(history)
	return c
}

func (c *coincidence) run(change goodChange, e event) outcome {
	c.save(change)
	c.do(e.meanwhile)
	o := c.publish(c.API, rig.Zone, nil)
	o = c.watch(c.API, o, between(c.random, 20*time.Second, 100*time.Second))
	c.do(e.then)
	period := max(e.watch, 90*time.Second)
	if *wholeBake {
		period = 31 * time.Minute
	}
	o = c.watch(c.API, o, period)
	if o.state == rolledBack {
		c.shared.Store(nil)
		time.Sleep(patience)
		c.tally.take()
		time.Sleep(patience)
		_, failures := c.tally.take()
		c.report("after the rollback", failures, nil)
	}
	return o
}

type coincidenceCase struct {
	event   event
	change  goodChange
	members bool
	fleet   fleet
	outcome outcome
}

func (k *coincidenceCase) String() string {
	site := "public"
	if k.members {
		site = "members"
	}
	return fmt.Sprintf("%s: %s, %s, %d nodes", k.event.name, k.change, site, k.fleet.nodes)
}

// coincidenceCases returns all combinations with -drills, and otherwise one for each event.
func coincidenceCases() (cases []*coincidenceCase) {
	for _, e := range events {
		changes := []goodChange{equalOrigin, requestHeader, longerTimeout}
		switch {
		case e.onlyMoves:
			changes = changes[:1]
		case e.inferred:
			slices.Reverse(changes)
		}
		var own []*coincidenceCase
		for _, change := range changes {
			for _, members := range []bool{true, false} {
				for _, shape := range []fleet{oneNode, threeNodes} {
					own = append(own, &coincidenceCase{event: e, change: change, members: members, fleet: shape})
				}
			}
		}
		if !*allDrills {
			own = own[:1]
		}
		cases = append(cases, own...)
	}
	return cases
}

func TestCoincidenceDrills(t *testing.T) {
	cases := coincidenceCases()
	if *allDrills {
		t.Cleanup(func() { reportCoincidences(t, cases) })
	}
	for _, k := range cases {
		t.Run("event "+k.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				k.outcome = startPortal(t, k.fleet, k.members, k.event.before).run(k.change, k.event)
			})
			// With -drills, the limit applies to all cases together.
			isLeftAlone := k.outcome.state == published && k.outcome.warning == ""
			if k.outcome.state == broken || (!*allDrills && !isLeftAlone) {
				t.Errorf("the change was %s", k.outcome)
			}
		})
	}
}

func reportCoincidences(t *testing.T, cases []*coincidenceCase) {
	type tally struct{ undone, blamed, leftAlone int }
	byEvent := map[string]tally{}
	for _, k := range cases {
		o, sum := k.outcome, byEvent[k.event.name]
		switch {
		case o.stopped():
			sum.undone++
			fmt.Printf("%s: %s: %s\n", k, o.state, o.reason)
		case o.warning != "":
			sum.blamed++
			fmt.Printf("%s: blamed: %s\n", k, o.warning)
		case o.state == published:
			sum.leftAlone++
		default: // -run has left it out
			continue
		}
		byEvent[k.event.name] = sum
	}
	if len(byEvent) == 0 {
		return
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintln(w, "\nEVENT\tUNDONE\tBLAMED\tLEFT ALONE")
	var all tally
	for _, e := range events {
		sum := byEvent[e.name]
		all = tally{all.undone + sum.undone, all.blamed + sum.blamed, all.leftAlone + sum.leftAlone}
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\n", e.name, sum.undone, sum.blamed, sum.leftAlone)
	}
	fmt.Fprintf(w, "all\t%d\t%d\t%d\n", all.undone, all.blamed, all.leftAlone)
	if all.undone*15 > len(cases) {
		t.Errorf("%d of %d good changes were undone, want at most 1 in 15", all.undone, len(cases))
	}
}

var noisyMoves = flag.Int("drills.moves", 1, "the number of seeded moves of a site with random errors")

func TestMoveOfASiteWithRandomErrors(t *testing.T) {
	stopped := 0
	for i := range *noisyMoves {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startPortal(t, fleet{nodes: 1 + i%3}, false, steadyErrors)
				c.save(equalOrigin)
				if o := c.publish(c.API, rig.Zone, nil); o.state != published {
					stopped++
					t.Log(o)
				}
			})
		})
	}
	t.Logf("%d of %d moves were stopped", stopped, *noisyMoves)
	if stopped*100 >= *noisyMoves {
		t.Error("want under 1%")
	}
}

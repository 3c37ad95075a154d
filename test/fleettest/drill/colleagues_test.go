package drill

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/time/rate"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const exitReverted = 4

// A siteDrill is an event in a zone of 30 sites, on three nodes.
type siteDrill struct {
	name   string
	short  bool   // it runs without -drills
	onHarm string // the only value of -drills.harm that it suits, if any
	run    func(*company)
}

var siteDrills = []siteDrill{
	{"status names the move that fails", true, "warn", func(c *company) { adviseAmongColleagues(c, fails) }},
	{"status names the move whose origin stops", false, "warn", func(c *company) { adviseAmongColleagues(c, stops) }},
	{"rollback in the wait spares colleagues", true, "warn", rollBackInTheWait},
	{"late rollback spares colleagues", false, "rollback", func(c *company) { rollBackLate(c, fails) }},
	{"rollback for a stopped origin spares colleagues", true, "rollback", func(c *company) { rollBackLate(c, stops) }},
	{"second broken move is rolled back too", true, "rollback", rollBackTwice},
	{"rollback takes an edit that needs the broken one", true, "rollback", rollBackDependentEdit},
	{"rollback leaves no site without its rule", true, "rollback", rollBackRuleWithItsSite},
	{"shared pool and rule stay suspects", false, "warn", listSeveralSuspects},
	{"one of ten moves is broken", true, "", tenMoves},
	{"scanner on another site", true, "", moveBesideScanner},
	{"outage of another site", true, "", moveBesideOutage},
	{"route rule beside an outage", false, "", routeBesideOutage},
	{"one 404 on a quiet site", true, "", moveScannedQuietSite},
	{"broken prefix on a scanned site", false, "", breakScannedPrefix},
	{"lost invoices of one client", true, "", loseInvoices},
	{"move of 27 sites opens a page", true, "", openOneOfMany},
	{"closed pages that time out", false, "", leaveClosedUntested},
	{"move of 12 sites to a rate limit", false, "", moveToRateLimit},
}

func TestSiteDrills(t *testing.T) {
	for _, s := range siteDrills {
		suitsFlag := s.onHarm == "" || s.onHarm == *onHarm
		if *unguarded || (*allDrills && !suitsFlag) || (!*allDrills && !s.short) {
			continue
		}
		t.Run("sites "+s.name, func(t *testing.T) {
			t.Parallel()
			if *allDrills {
				defer func() { fmt.Printf("sites: %s: as expected: %t\n", s.name, !t.Failed()) }()
			}
			synctest.Test(t, func(t *testing.T) {
				c := newCompany(newDrill(t, threeNodes, withTraffic))
				if s.onHarm != "" {
					c.setBakes(s.onHarm)
				}
				s.run(c)
			})
		})
	}
}

func fails(s *server) { s.run(status(http.StatusInternalServerError)) }
func stops(s *server) { s.stop() }

// sixEdits is a version with two moves and four other edits.
type sixEdits struct {
	*company
	pay, blog *server
	wait      func() []job
}

// queueSixEdits returns once the edits are on trial. The move of pay is the first, and app is its new release.
func queueSixEdits(c *company, app application) *sixEdits {
	c.openForBusiness("pay", "blog")
	e := &sixEdits{company: c, pay: c.start(app), blog: c.start(office)}
	// Without the header, the pause would go ahead in a version of its own.
	const pause = "site set shop.example.com --maintenance --response-header X-Team:shop --now"
	e.wait = c.together(
		move("pay", e.pay), move("blog", e.blog), pause, "site rm retired.example.com --now",
		"record set example.com mail A 192.0.2.26 --now", "site set hr.example.com --unset user=leaver --now")
	c.awaitTrial()
	return e
}

// wantColleaguesSucceeded checks the results of all commands but the first, and returns them.
func (e *sixEdits) wantColleaguesSucceeded() []job {
	jobs := e.wait()[1:]
	for i, j := range jobs {
		if j.exit != 0 || !j.prints("✓ v2 is live") {
			e.t.Errorf("a colleague's command has no tick for the shared version:\n%s", j.output)
		}
		if isMove := i == 0; j.prints("keep the old origin") != isMove {
			e.t.Errorf("only a move should mention its old origin:\n%s", j.output)
		}
	}
	return jobs
}

// wantOnlyPayUndone checks what visitors get.
func (e *sixEdits) wantOnlyPayUndone() {
	if !e.servers["pay"].isServing() {
		e.t.Error("pay is not back on its old origin")
	}
	if !e.blog.isServing() {
		e.t.Error("the healthy move was undone")
	}
	leaver := "Basic " + base64.StdEncoding.EncodeToString([]byte("leaver:secret"))
	for site, want := range map[string]int{"hr": http.StatusUnauthorized, "shop": http.StatusServiceUnavailable, "retired": http.StatusNotFound} {
		if got := e.statusOf(urlOf(site), "Authorization", leaver); got != want {
			e.t.Errorf("%s returns %d, want %d", site, got, want)
		}
	}
	answer, err := e.Nodes[0].Lookup("mail.example.com", dns.TypeA)
	if e.Must(answer, err); !strings.Contains(answer.String(), "192.0.2.26") {
		e.t.Errorf("the record was undone: %s", answer)
	}
	e.tally.take()
	time.Sleep(40 * time.Second)
	e.wantNoFailedVisit("after the repair", "shop")
	if status := e.must("status"); status.prints("That began after") || status.prints("could not roll") {
		e.t.Error("the status still warns")
	}
}

func adviseAmongColleagues(c *company, harm func(*server)) {
	e := queueSixEdits(c, office)
	e.wantColleaguesSucceeded()
	moved := e.wait()[0].offeredUndo()
	harm(e.pay)
	time.Sleep(50 * time.Second) // the bake then warns too
	status := c.must("status")
	for _, offer := range undoOffer.FindAllStringSubmatch(string(status.output), -1) {
		if offer[1] != moved {
			c.t.Errorf("the status advises undoing %s, want only %s", offer[1], moved)
		}
	}
	if status.prints("can be the cause too") {
		c.t.Error("the status suspects several changes")
	}
	if undo := c.must("undo " + status.offeredUndo()); undo.prints("blog.example.com") {
		c.t.Error("the undo reports another site")
	}
	if c.must("status").prints("That began after") {
		c.t.Error("the blame has passed to another change")
	}
	e.wantOnlyPayUndone()
}

func rollBackInTheWait(c *company) {
	var writes atomic.Int64
	// Two failures are too few for a revert, but start the wait.
	e := queueSixEdits(c, application(office).except("POST ", func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		if writes.Add(1) <= 2 {
			status(http.StatusInternalServerError)(w, r, random)
		} else {
			office(w, r, random)
		}
	}))
	c.awaitConfirmation()
	fails(e.pay)
	if first := e.wait()[0]; first.exit != exitReverted || first.prints("blog.example.com") {
		c.t.Errorf("the broken move ends with exit code %d:\n%s", first.exit, first.output)
	}
	e.wantSparedEditCanBeUndone()
}

func rollBackLate(c *company, harm func(*server)) {
	e := queueSixEdits(c, office)
	e.wait()
	harm(e.pay)
	time.Sleep(45 * time.Second)
	e.wantSparedEditCanBeUndone()
}

func (e *sixEdits) wantSparedEditCanBeUndone() {
	pause := e.wantColleaguesSucceeded()[1]
	e.wantOnlyPayUndone()
	e.must("undo " + pause.offeredUndo())
	if got := e.statusOf(urlOf("shop")); got != http.StatusOK {
		e.t.Errorf("after the undo of its pause, the shop returns %d", got)
	}
}

func rollBackTwice(c *company) {
	e := queueSixEdits(c, office)
	e.wait()
	for _, label := range []string{"pay", "blog"} {
		fails(map[string]*server{"pay": e.pay, "blog": e.blog}[label])
		time.Sleep(45 * time.Second)
		if !c.servers[label].isServing() {
			c.t.Errorf("%s is not back on its old origin", label)
		}
	}
	if got := c.statusOf(urlOf("shop")); got != http.StatusServiceUnavailable {
		c.t.Errorf("the paused shop returns %d", got)
	}
	if !c.must("status").prints("rolled back version 2,") {
		c.t.Error("the status does not name the shared version")
	}
}

func rollBackDependentEdit(c *company) {
	c.openForBusiness("pay")
	next := c.start(office)
	addPool := client.Operation{Op: "set", Kind: "pool", Name: "next", Value: []byte(`{"origins": [{"name": "a", "address": "` + next.address + `"}]}`)}
	usePool := func(label string) client.Operation {
		return client.Operation{Op: "set", Kind: "load_balancer", Name: hostOf(label), Value: []byte(`{"pools": ["next"]}`)}
	}
	c.must("change freeze -m drill")
	c.Must(c.API.ChangeZone(c.ctx, rig.Zone, client.ChangeSet{Operations: []client.Operation{addPool, usePool("pay")}}))
	c.Must(c.API.ChangeZone(c.ctx, rig.Zone, client.ChangeSet{Operations: []client.Operation{usePool("site20")}}))
	c.must("change resume")
	c.awaitConfirmation()
	next.run(func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		if r.Host == hostOf("pay") {
			status(http.StatusInternalServerError)(w, r, random)
		} else {
			office(w, r, random)
		}
	})
	time.Sleep(45 * time.Second)
	if !c.servers["pay"].isServing() {
		c.t.Errorf("pay is not back on its old origin:\n%s", c.must("status").output)
	}
}

func rollBackRuleWithItsSite(c *company) {
	c.openForBusiness("pay")
	next := c.start(office)
	confine := c.file([]byte("rules: [" + rule(`http.host == "new.example.com"`, "rewrite", "path: /about") + "]"))
	c.together(move("pay", next), "rules set example.com transform_request --now "+confine,
		"site add new.example.com --no-tls --now --origin "+c.start(office).address)()
	fails(next)
	time.Sleep(45 * time.Second)
	if !c.servers["pay"].isServing() {
		c.t.Error("pay is not back on its old origin")
	}
	if got := c.statusOf(urlOf("new") + "/invoice/1"); got != http.StatusNotFound {
		c.t.Errorf("the site returns %d without its rule", got)
	}
}

func listSeveralSuspects(c *company) {
	c.openForBusiness("pay")
	next := c.start(office)
	header := c.file([]byte("rules: [" + rule("true", "set_header", "name: X-Team, value: ops") + "]"))
	jobs := c.together(move("pay", next), "rules set example.com transform_request --now "+header, "site rm retired.example.com --now")()
	fails(next)
	time.Sleep(20 * time.Second)
	status := c.must("status")
	if !status.prints(jobs[0].offeredUndo()) || !status.prints(jobs[1].offeredUndo()) || status.prints(jobs[2].offeredUndo()) {
		c.t.Error("the status should name the move and the rule, and not the removal")
	}
}

func tenMoves(c *company) {
	var labels, commands []string
	for i := range 10 {
		labels = append(labels, labelOf(10+i))
	}
	c.openForBusiness(labels[6])
	for i, label := range labels {
		app := application(office)
		if i == 6 {
			app = app.except("POST ", status(http.StatusInternalServerError))
		}
		commands = append(commands, move(label, c.start(app)))
	}
	for i, j := range c.together(commands...)() {
		if isBroken := i == 6; (j.exit == exitReverted) != isBroken || (j.exit == 0) == isBroken {
			c.t.Errorf("move %d ends with exit code %d", i, j.exit)
		}
	}
	rollouts, err := c.API.Rollouts(c.ctx, client.PageOptions{})
	if c.Must(rollouts, err); len(rollouts.Items) != 2 {
		c.t.Errorf("there were %d trials, want one that fails and one that passes", len(rollouts.Items))
	}
	c.wantNoFailedVisit("on a healthy site", labels[6])
}

// wantPromptTick checks that a command has neither waited for a rollback nor warned.
func (c *company) wantPromptTick(j job) {
	if j.exit != 0 || !j.prints("✓ v") || j.prints("failures rose") || j.took > 30*time.Second {
		c.t.Errorf("got exit code %d after %s, want a tick in the time of a trial:\n%s", j.exit, j.took, j.output)
	}
}

func moveBesideScanner(c *company) {
	c.openForBusiness("pay")
	c.scan("blog", 2*time.Second, 40)
	j := c.do(move("pay", c.start(office)))
	if c.wantPromptTick(j); j.prints("blog.example.com") {
		c.t.Error("the result reports a scanner")
	}
	for label, s := range c.servers {
		if n := s.repeated.Load(); n > 0 && label != "pay" && label != "blog" {
			c.t.Errorf("nodes have sent %d requests to %s", n, label)
		}
	}
}

func moveBesideOutage(c *company) {
	c.openForBusiness("pay", "blog")
	stops(c.servers["site20"])
	c.visit("site20", 1)
	time.Sleep(3 * time.Minute)
	time.AfterFunc(2*time.Second, func() { fails(c.servers["blog"]) })
	next := c.start(office)
	j := c.do(move("pay", next))
	c.wantPromptTick(j)
	output := string(j.output)
	if strings.Count(output, "blog.example.com") != 1 || strings.Count(output, "site20.example.com") != 1 || j.output.Lines() > 9 {
		c.t.Error("the new outage and the old one should take one line each")
	}
	var counted int64
	_, after, _ := strings.Cut(output, "a trial with ")
	if fmt.Sscan(after, &counted); counted == 0 || counted > next.visits.Load() {
		c.t.Errorf("the result counts %d requests, but the site had %d", counted, next.visits.Load())
	}
}

func routeBesideOutage(c *company) {
	c.openForBusiness("pay", "blog")
	setPool("next", "origins: [{name: a, address: '"+c.start(office).address+"'}]")(c.drill)
	addRule("origin", `http.host == "pay.example.com"`, "route", "pool: next")(c.drill)
	time.AfterFunc(2*time.Second, func() { fails(c.servers["blog"]) })
	c.wantPromptTick(c.do("apply --safe"))
}

func moveScannedQuietSite(c *company) {
	c.openForBusiness()
	c.repeat("reader", 0, 4, time.Second, func(v *visit) { v.open(urlOf("retired")+"/", "retired") })
	time.Sleep(10 * time.Second)
	wait := c.together(move("retired", c.start(office)))
	c.awaitTrial()
	c.scan("retired", 0, 1)
	c.wantPromptTick(wait()[0])
}

func breakScannedPrefix(c *company) {
	c.openForBusiness("pay")
	c.scan("pay", 0, 1000)
	next := c.start(application(office).except("POST ", status(http.StatusNotFound)))
	if j := c.do("site set pay.example.com --path /orders --origin " + next.address + " --now"); j.exit == 0 {
		c.t.Error("the broken prefix is live")
	}
	if c.statusOf(urlOf("pay")+"/orders") != http.StatusOK || next.isServing() {
		c.t.Error("the broken prefix was not taken back")
	}
}

func loseInvoices(c *company) {
	c.invite(audience{"accountant", 1, func(v *visit) {
		v.become("198.51.100.7", v.agent).open(fmt.Sprint(urlOf("retired"), "/invoice/", v.Uint64()), "/invoice/")
	}})
	c.openForBusiness()
	j := c.do(move("retired", c.start(application(office).except(" /invoice/", status(http.StatusNotFound)))))
	if j.exit == 0 && !j.prints("failures rose") {
		c.t.Error("the result does not report the lost invoices")
	}
}

// moveMany saves the move of n sites to one server, after strangers have been refused their reports.
func (c *company) moveMany(n int, app application) {
	next := c.start(app)
	for i := range n {
		label := labelOf(companySites - 1 - i)
		c.repeat("strangers", time.Duration(i)*time.Second, 4*len(c.Nodes)*2, time.Second, func(v *visit) {
			v.fetch(http.MethodGet, urlOf(label)+"/reports/pay", "")
		})
		c.gdn("", "site", "set", hostOf(label), "--origin", next.address)
	}
	c.openForBusiness()
}

func openOneOfMany(c *company) {
	c.moveMany(27, func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		if r.URL.Path == "/reports/pay" && r.Host == hostOf("site29") {
			respond(w, typeHTML, "<p>salaries</p>")
		} else {
			office(w, r, random)
		}
	})
	j := c.do("apply --safe")
	if j.exit == 0 || !j.prints("served to anyone") || c.statusOf(urlOf("site29")+"/reports/pay") != http.StatusForbidden {
		c.t.Error("the opened page was not refused")
	}
}

func leaveClosedUntested(c *company) {
	c.moveMany(27, application(office).except(" /reports/", application(office).slowerBy(time.Minute)))
	if j := c.do("apply --safe"); j.exit == 0 && !j.prints("that the old backend refuses") {
		c.t.Error("the result does not warn of the untested pages")
	}
	if !c.must("check list " + rig.Zone).prints("site29.example.com/reports/pay") {
		c.t.Error("the advice does not lead to the pages")
	}
}

func moveToRateLimit(c *company) {
	var mu sync.Mutex
	limiter := rate.NewLimiter(10, 80)
	c.moveMany(12, func(w http.ResponseWriter, r *http.Request, random *rand.Rand) {
		mu.Lock()
		isAllowed := limiter.Allow()
		mu.Unlock()
		if isAllowed {
			office(w, r, random)
		} else {
			status(http.StatusTooManyRequests)(w, r, random)
		}
	})
	j := c.do("apply --safe --zone " + rig.Zone)
	if c.wantPromptTick(j); !j.prints(" URLs on the old and the new backend") || !j.prints(" of ") {
		c.t.Error("the result does not say how much it compared")
	}
	time.Sleep(30 * time.Second)
	c.wantNoFailedVisit("after the move")
}

package fleettest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// team is a workspace that requires review. Ann and Bob are its admins, and Eve is an editor. The operator
// belongs to another workspace and has issued none of their tokens, so counts as a second person.
type team struct {
	fleet
	zone                    string
	ann, bob, eve, operator person
	dhcp                    updater
}

type person struct {
	fleet
	name, zone string
	api        *client.Client
}

func startTeam(t *testing.T, options ...rig.Option) team {
	f := startKeyedFleet(t, 1, options...)
	tenants := f.pipelines(2)
	own := tenants[0]
	join := func(workspace *pipeline, name, role string) person {
		as, p := workspace.as(name, role, nil)
		return person{as, name, own.zone, p.Client}
	}
	m := team{fleet: f, zone: own.zone, dhcp: own.addKey(client.NewTSIGKey{Name: "dhcp"})}
	m.ann, m.bob, m.eve = join(own, "ann", "admin"), join(own, "bob", "admin"), join(own, "eve", "editor")

	const email = "olga@example.com"
	f.Must(f.API.CreateUser(t.Context(), client.NewUser{Email: email, Operator: true}))
	f.Must(nil, f.API.SetMembership(t.Context(), email, client.Membership{Workspace: tenants[1].zone, Role: "admin"}))
	token, err := f.API.CreateToken(t.Context(), client.NewToken{Name: "olga", User: email, Workspace: tenants[1].zone})
	f.Must(token, err)
	m.operator = person{fleet: f, name: "olga", zone: tenants[1].zone}
	m.operator.token = token.Secret
	m.operator.api, err = client.New(f.URL, token.Secret, f.HTTP)
	f.Must(nil, err)

	f.gdn(exitGood, "workspace", "admin-publish", m.zone, "on")
	m.ann.gdn(exitGood, "review", "require", "on")
	return m
}

func (p person) set(name string, texts ...string) {
	p.t.Helper()
	p.gdn(exitGood, "record", "set", p.zone, name, "TXT", texts[0])
	for _, text := range texts[1:] {
		p.gdn(exitGood, "record", "add", p.zone, name, "TXT", text)
	}
}

func (p person) request() *client.Review {
	p.t.Helper()
	r, err := p.api.RequestReview(p.t.Context(), p.zone, client.NewReview{})
	p.Must(r, err)
	return r
}

func publishRequest(r *client.Review, flags ...string) []string {
	return append([]string{"apply", "--safe", "--zone", r.Zone, "--expect", r.PlanHash}, flags...)
}

func (m team) wantReview(r *client.Review, state string) {
	m.t.Helper()
	now, err := m.API.Review(m.t.Context(), r.ID)
	m.Must(now, err)
	if now.State != state {
		m.t.Fatalf("the request is not %s: %+v", state, now)
	}
}

// wantLive checks the live zone for texts, or with a leading "!" for their absence. A query would make
// later edits need consent.
func (m team) wantLive(texts ...string) {
	m.t.Helper()
	z, err := m.ann.api.ZoneAt(m.t.Context(), m.zone, m.liveNumber())
	m.Must(z, err)
	for _, text := range texts {
		if bare, absent := strings.CutPrefix(text, "!"); strings.Contains(string(z.Document), bare) == absent {
			m.t.Fatalf("want %q in the live zone: %s", text, z.Document)
		}
	}
}

func (m team) liveNumber() uint64 {
	status, err := m.API.Config(m.t.Context())
	m.Must(status, err)
	return status.Live.Version
}

func TestReviewKeepsARejectedEditOut(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startTeam(t)
		m.eve.set("mail", "unwanted")
		rejected := m.eve.request()
		m.bob.gdn(exitGood, "review", "reject", rejected.ID, "-m", "wrong host")
		for i, disguise := range []func(){
			func() {},
			func() { m.eve.set("mail", "unwanted", "more") },
			func() {
				m.eve.gdn(exitGood, "discard", m.zone)
				m.eve.set("mail", "unwanted")
			},
		} {
			disguise()
			m.operator.set("routine", fmt.Sprint(i))
			m.operator.prints([]string{"apply", "--safe"}, "left out", "wrong host")
			m.operator.prints([]string{"apply", "--zone", m.zone}, "left out")
			m.bob.set("other", fmt.Sprint("wanted", i))
			m.ann.prints([]string{"apply"}, "left out the saved edit of record mail.t0.example TXT, which bob@")
			m.wantLive("!unwanted", fmt.Sprint("wanted", i))
		}
		m.ann.rejects(publishRequest(rejected), "not the expected one")
		m.eve.prints([]string{"status"}, "need attention", "rejected the request", "wrong host")

		m.eve.set("news", "unrelated")
		m.ann.gdn(exitGood, publishRequest(m.eve.request())...)
		m.wantLive("unrelated", "!unwanted")
		again := m.eve.request()
		wantText(t, again.Summary, "repeats the rejected edit")
		m.ann.gdn(exitGood, publishRequest(again)...)
		m.answers("mail."+m.zone, dns.TypeTXT, "unwanted")
	})
}

func TestReviewRejectionStopsAnApplyThatIsBeingReplayed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startTeam(t)
		m.eve.set("mail", "unwanted")
		request := m.eve.request()
		m.Disconnect(m.Nodes[0].Name) // the replay waits for it
		applied := make(chan error, 1)
		go func() {
			_, err := m.operator.api.Apply(t.Context(), client.ApplyRequest{ExpectedContentHash: request.PlanHash})
			applied <- err
		}()
		elapse(100 * time.Millisecond)
		m.bob.gdn(exitGood, "review", "reject", request.ID)
		wantRefusal(t, <-applied, "conflict")
		m.wantLive("!unwanted")
	})
}

func TestReviewOfWholeZones(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startTeam(t)
		m.Must(nil, m.ann.api.DeleteZone(t.Context(), m.zone))
		m.bob.gdn(exitGood, "review", "reject", m.ann.request().ID)
		m.operator.prints([]string{"apply", "--zone", m.zone, "--accept-disruption"}, "left out")
		m.wantLive("192.0.2.1")

		m.ann.gdn(exitGood, "zone", "create", m.zone)
		m.eve.set("a", "anew")
		m.bob.gdn(exitGood, "review", "reject", m.eve.request().ID)
		m.operator.prints([]string{"apply", "--zone", m.zone, "--accept-disruption"}, "left out")
		m.wantLive("192.0.2.1", "!anew")
		m.operator.gdn(exitGood, publishRequest(m.eve.request())...)
		m.wantLive("!192.0.2.1", "anew")

		m.zone, m.ann.zone, m.bob.zone = "new.example", "new.example", "new.example"
		m.ann.gdn(exitGood, "zone", "create", m.zone)
		m.bob.set("b", "from-bob")
		bobs := m.bob.request()
		wantText(t, bobs.Summary, "the zone itself by ann@")
		m.operator.gdn(exitGood, publishRequest(m.ann.request())...)
		m.wantLive("!from-bob")
		m.ann.gdn(exitGood, publishRequest(bobs)...)
	})
}

func TestReviewIsNoSideEffectOfAnOperatorsApply(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startTeam(t)
		m.eve.set("mail", "first")
		for i, operator := range []fleet{m.operator.fleet, m.fleet} { // the second has issued Eve's token
			m.operator.set(fmt.Sprint("routine", i), "text")
			operator.prints([]string{"apply", "--safe"}, "left out its saved edits", "--zone "+m.zone)
			m.answers(fmt.Sprint("routine", i, ".", m.operator.zone), dns.TypeTXT, "text")
			m.wantLive("!first")
		}
		m.operator.prints([]string{"apply", "--workspace", m.zone}, "left out")
		m.Must(m.operator.api.Apply(t.Context(), client.ApplyRequest{Reseal: true}))
		m.wantLive("!first")

		m.operator.gdn(exitGood, "apply", "--safe", "--expect", m.operator.currentPlan().PlanHash)
		m.wantLive("first")
		m.eve.set("mail", "second")
		m.operator.gdn(exitGood, "apply", "--safe", "--zone", m.zone)
		m.wantLive("second")
	})
}

func TestReviewRequestHoldsItsOwnEdits(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startTeam(t)
		var records strings.Builder
		for i := range 450 { // elsewhere, so large a write counts for the whole zone
			fmt.Fprintf(&records, "a%d 60 TXT from-ann\n", i)
		}
		m.ann.gdn(exitGood, "zone", "import", m.zone, m.saveFile("zone", records.String()))
		anns := m.ann.request()
		m.bob.gdn(exitGood, "settings", "set", m.zone, "soa.retry=123")
		m.eve.set("e", "from-eve")
		bobs, eves := m.bob.request(), m.eve.request()
		m.dhcp.folded("add laptop TXT lease")
		m.wantReview(anns, "open")
		m.bob.prints([]string{"status"}, "A second person must", "gdn review approve "+anns.ID)
		m.ann.rejects(publishRequest(anns), "requires a second person")
		m.bob.rejects([]string{"review", "reject", anns.ID, "--drop", "records e.t0.example TXT"}, "not among the edits")

		m.ann.gdn(exitGood, publishRequest(bobs)...)
		m.wantLive("123", "!from-ann", "!from-eve")
		m.bob.gdn(exitGood, publishRequest(anns)...)
		m.wantLive("from-ann", "!from-eve")
		m.wantReview(anns, "done")

		// Eve's edit was left out twice, and is still hers.
		m.ann.gdn(exitGood, "record", "add", m.zone, "e", "TXT", "shared")
		m.wantReview(eves, "void")
		m.bob.rejects(publishRequest(eves), "not the expected one")
		wantText(t, m.ann.request().Summary, "includes the draft of record e.t0.example TXT by eve@")
	})
}

func TestReviewRequestNamesTheDraftThatItNeeds(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startTeam(t)
		m.eve.set("e", "from-eve")
		m.bob.gdn(exitGood, "record", "rm", m.zone, "www", "A")
		m.ann.gdn(exitGood, "record", "add", m.zone, "www", "CNAME", "shop.example.net.")
		anns, bobs := m.ann.request(), m.bob.request()
		wantText(t, anns.Summary, "includes the draft of www.t0.example by bob@")
		m.bob.rejects(publishRequest(anns), "you edited")
		m.ann.gdn(exitGood, "review", "reject", bobs.ID)
		m.ann.rejects([]string{"review", "request", m.zone}, "depend on the draft of www.t0.example by bob@")
		m.operator.rejects([]string{"apply", "--zone", m.zone}, "left out")

		bobs = m.bob.request()
		m.bob.gdn(exitGood, "review", "reject", m.ann.request().ID)
		anns = m.ann.request()
		m.ann.gdn(exitGood, publishRequest(bobs)...)
		m.bob.gdn(exitGood, publishRequest(anns)...)
		m.wantLive("shop.example.net", "!from-eve")
	})
}

func TestReviewOfDiscardDuringATrial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startTeam(t)
		m.useTrials()
		m.bob.set("guard", "tried")
		request := m.bob.request()
		m.ann.gdn(exitGood, publishRequest(request, "--wait=false")...)
		elapse(time.Second)
		m.ann.set("draft", "unfinished")
		m.ann.rejects([]string{"review", "reject", request.ID}, "already publishing")
		m.ann.gdn(exitGood, "discard", m.zone)
		elapse(5 * time.Minute)
		m.wantLive("tried")
		m.ann.gdn(exitGood, "plan", "--detailed-exitcode")
	})
}

func TestReviewNeedsAKnownEditor(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startTeam(t)
		m.ann.set("a", "rolled-back")
		m.bob.gdn(exitGood, "apply")
		m.ann.set("draft", "unfinished")
		m.ann.gdn(exitGood, "discard", m.zone)
		m.gdn(exitGood, "rollback", "--zone", m.zone, "--accept-disruption")
		m.operator.rejects([]string{"apply", "--zone", m.zone, "--accept-disruption"}, "no known editor")

		request := m.bob.request()
		m.bob.rejects(publishRequest(request), "you edited")
		m.operator.gdn(exitGood, publishRequest(request, "--accept-rolled-back")...)
	})
}

func TestReviewOfASetWithALoggedUpdate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startTeam(t)
		m.operator.set("tried", "x")
		m.gdn(exitGood, "apply", "--coordinated", "--confirm-window", "5m", "--soak", "20s", "--wait=false")
		m.dhcp.want("NOERROR", "add shared TXT updated")
		m.eve.set("shared", "edited")
		m.eve.rejects([]string{"review", "request", m.zone}, "dynamic update has just changed")
		elapse(40 * time.Second)
		m.ann.gdn(exitGood, publishRequest(m.eve.request())...)

		// The live value of an item can also change without an edit.
		published := m.lastChange().ID
		m.eve.set("shared", "again")
		request := m.eve.request()
		m.ann.gdn(exitGood, "undo", published)
		m.wantReview(request, "void")
	})
}

func TestReviewIsRefusedBeforeConsentIsAsked(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startTeam(t)
		m.answers("www."+m.zone, dns.TypeA, "192.0.2.1")
		m.ann.gdn(exitGood, "record", "rm", m.zone, "www", "A")
		m.bob.rejects([]string{"apply"}, "--accept=")
		_, refusal := m.ann.gdn(exitError, "apply")
		wantText(t, refusal, "requires a second person")
	})
}

func TestReviewWithoutAReviewerWarns(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		own := f.pipelines(1)[0]
		ann, _ := own.as("ann", "admin", nil)
		_, warning := ann.gdn(exitGood, "review", "require", "on")
		wantText(t, warning, "nobody can publish the edits of ann@t0.example, ci@t0.example", "gdn member invite")
		f.gdn(exitGood, "workspace", "admin-publish", own.zone, "on")
		if _, warning = ann.gdn(exitGood, "review", "require"); warning != "" {
			t.Errorf("with two admins: %s", warning)
		}
	})
}

func TestPublishingAColleaguesDraftNamesThem(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		own := f.pipelines(1)[0]
		own.saveText("unfinished")
		wantText(t, f.agrees(0, "apply"), "that ci@t0.example saved")
		own.wantPending(false)

		own.saveText("scripted")
		f.gdn(exitGood, "workspace", "admin-publish", own.zone, "on")
		ann, _ := own.as("ann", "admin", nil)
		ann.gdn(exitGood, "site", "add", "blog."+own.zone, "--redirect", "https://example.net", "--no-tls")
		_, note := ann.gdn(exitGood, "apply", "--safe", "--zone", own.zone)
		wantText(t, note, "that ci@t0.example saved")
		own.wantPending(false)
	})
}

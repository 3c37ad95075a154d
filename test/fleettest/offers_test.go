package fleettest_test

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// An office is a wiki with visitors, beside work that no offered command may touch: another zone, and
// the drafts of the colleague Ann.
type office struct {
	fleet
	ann   fleet
	dir   string // for zone files
	offer string // the advice or declared command under test
	// followed means that the case has run the offer, and sharesZone that Ann has a draft in its zone.
	followed, sharesZone bool
}

const (
	setWiki   = "site set wiki.example.com "
	applyWiki = "apply --safe --zone example.com"
)

func startOffice(t *testing.T) *office {
	o := &office{fleet: startWiki(t), dir: filepath.Join(t.TempDir(), "Ann's $zones")}
	o.Must(nil, os.Mkdir(o.dir, 0o755))
	o.succeeds("zone create other.example")
	o.succeeds("record add other.example @ TXT kept --publish --wait")
	o.ann = o.colleague("ann", "admin")
	o.ann.succeeds("record add other.example idea TXT anns-idea")
	return o
}

// colleague adds a member to the operator's workspace.
func (f fleet) colleague(name, role string) fleet {
	as, _ := (&pipeline{f: f, zone: "Acme"}).asUser(name+"@example.com", role, nil)
	return as
}

func (o *office) annDraftsInZone() {
	o.ann.succeeds("record add example.com plan TXT anns-plan")
	o.sharesZone = true
}

func (o *office) wantOthersUntouched() {
	o.answers("other.example", dns.TypeTXT, "kept")
	o.matches("plan -v", "anns-idea")
	if o.sharesZone {
		o.matches("plan -v", "anns-plan")
	}
}

// refusal runs a command that must fail, and returns all its output. The more arguments are not split.
func (f fleet) refusal(command string, more ...string) string {
	f.t.Helper()
	stdout, stderr := f.gdn(exitError, append(strings.Fields(command), more...)...)
	return stdout + stderr
}

// lineAfter returns the rest of the first line with a text.
func (f fleet) lineAfter(text, output string) string {
	f.t.Helper()
	_, rest, found := strings.Cut(output, text)
	if !found {
		f.t.Fatalf("want %q in:\n%s", text, output)
	}
	line, _, _ := strings.Cut(rest, "\n")
	return line
}

// shell has sh evaluate a line. The fleet is in this process, so gdn is a function there that only
// records its arguments. Each call is then made here, and must end with the exit code want.
func (f fleet) shell(want int, line string) (output string) {
	f.t.Helper()
	calls, err := exec.Command("sh", "-euc", `gdn() { printf '%s\0' "$@"; printf '\001'; }; `+line).CombinedOutput()
	if err != nil {
		f.t.Fatalf("sh: %s: %v\n%s", line, err, calls)
	}
	const end = "\x00\x01"
	for call := range strings.SplitSeq(strings.TrimSuffix(string(calls), end), end) {
		stdout, stderr := f.gdn(want, strings.Split(call, "\x00")...)
		output += stdout + stderr
	}
	return output
}

// takes runs the command that an output offers with some advice.
func (f fleet) takes(advice remedy.Advice, output string) string {
	f.t.Helper()
	return f.shell(exitGood, f.lineAfter(advice.Run(), output))
}

// offered returns the command under test.
func (o *office) offered(output string) string {
	o.t.Helper()
	o.followed = true
	if start, _, isDeclared := strings.Cut(o.offer, "{"); isDeclared {
		return start + o.lineAfter(start, output)
	}
	command := o.lineAfter(remedy.Advice(o.offer).Run(), output)
	if strings.Contains(command, "gdn apply") && !strings.Contains(command, "--expect") {
		o.t.Errorf("%s would also publish what others save meanwhile", command)
	}
	return command
}

func (o *office) follow(output string) string {
	o.t.Helper()
	return o.shell(exitGood, o.offered(output))
}

// export writes the file of example.com, with some replacements.
func (o *office) export(oldNew ...string) {
	o.gdn(exitGood, "export", rig.Zone, "-o", o.dir)
	name := filepath.Join(o.dir, "example.com.yaml")
	text, err := os.ReadFile(name)
	o.Must(text, err)
	o.Must(nil, os.WriteFile(name, []byte(strings.NewReplacer(oldNew...).Replace(string(text))), 0o644))
}

func (o *office) wikiServes(page string) {
	o.t.Helper()
	if got := o.strangerGets(wikiURL, http.StatusOK); got != page {
		o.t.Fatalf("the wiki serves %q, want %q", got, page)
	}
}

// moveWithRecord moves the wiki and sets v in one change, and then sets v again.
func (o *office) moveWithRecord(options string) (id string) {
	o.succeeds("record set example.com v TXT 2")
	o.succeeds(setWiki + "--origin " + o.Origin("moved") + options)
	o.succeeds("apply --zone example.com --accept-disruption --wait")
	id = o.lastChange().ID
	o.succeeds("record set example.com v TXT 3 --publish --wait")
	return id
}

// syncBehindQueue returns the refusal of a sync that a waiting change would spoil.
func (o *office) syncBehindQueue() string {
	o.export()
	o.succeeds("change freeze -m incident")
	o.succeeds("record set example.com v TXT queued --publish")
	return o.refusal("sync --publish", o.dir)
}

func (o *office) requireReview() {
	o.succeeds("workspace admin-publish Acme on")
	o.succeeds("review require on")
}

// tenantOnSameOrigin saves a site of another workspace with the address of the wiki.
func (o *office) tenantOnSameOrigin() fleet {
	o.succeeds("workspace create Shop")
	o.succeeds("workspace admin-publish Shop on")
	o.succeeds("origin-grant add private Shop")
	tenant, _ := (&pipeline{f: o.fleet, zone: "Shop"}).asUser("sam@shop.example", "admin", nil)
	tenant.succeeds("zone create shop.example")
	o.succeeds("apply --safe --zone shop.example")
	wiki, err := o.API.Site(o.t.Context(), "wiki.example.com")
	o.Must(wiki, err)
	tenant.succeeds("site add www.shop.example --no-tls --origin " + wiki.Config.Origins[0])
	return tenant
}

func TestOfferedCommandsWork(t *testing.T) {
	for _, c := range offerCases {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				o := startOffice(t)
				o.offer = string(c.offer)
				c.run(o)
				if !o.followed {
					t.Error("the case did not follow its offer")
				}
				o.wantOthersUntouched()
			})
		})
	}
}

// readingFixes are the declared commands that only show something.
var readingFixes = []string{
	"gdn change show {name}", "gdn check list {zone}", "gdn dnssec status {zone}", "gdn doctor", "gdn doctor {host}", "gdn doctor {zone}",
	"gdn events {zone} --kind failed", "gdn node list", "gdn record list {zone} --name {host}", "gdn record list {zone} --type ALIAS",
	"gdn site show {host}", "gdn tls status {zone}", "gdn tsig list {zone}", "gdn zone delegation {zone}", "gdn zone serial {zone}",
}

func TestOfferedReadsChangeNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		f.succeeds("site add wiki.example.com --no-tls --now --origin " + f.Origin("wiki"))
		f.succeeds("record add example.com draft TXT 1")
		target := remedy.Target{Zone: rig.Zone, Host: "wiki.example.com", Name: f.lastChange().ID}
		before := f.savedPlan()
		for _, command := range readingFixes {
			if strings.HasPrefix(command, "gdn doctor") { // it needs a resolver, which its own tests have
				continue
			}
			offer := remedy.Choose([]remedy.Fix{{Command: command}}, target, remedy.Rights{})
			f.shell(exitGood, offer.Commands[0])
		}
		if after := f.savedPlan(); after != before {
			t.Errorf("the plan is\n%s\nwant\n%s", after, before)
		}
	})
}

func TestNoOfferRemovesTheCheckOfAClosedPage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		f.force(setWiki + passwordFlag(t))
		f.succeeds("check add example.com closed " + wikiURL + " 401 --now")
		f.succeeds(setWiki + "--unset user")
		refusal := f.refusal(applyWiki)
		wantText(t, refusal, "may guard a private page")
		if strings.Contains(refusal, "check rm") || strings.Contains(refusal, "--accept") {
			t.Errorf("a command that opens the page is offered:\n%s", refusal)
		}
		f.takes(remedy.DropRefused, refusal)
		f.strangerGets(wikiURL, http.StatusUnauthorized)
	})
}

// loseText restores a database that lacks a record, which the nodes still serve.
func loseText(t *testing.T) (_, tenant fleet) {
	f := startRestorable(t)
	f.publishText()
	f.restore()
	for _, n := range f.Nodes {
		n.Start()
	}
	elapse(10 * time.Second)
	f.succeeds("workspace admin-publish Acme on")
	return f.fleet, f.colleague("ann", "admin")
}

func TestOffersAfterARestoreWork(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, tenant := loseText(t)
		wantText(t, f.succeeds("status"), "    gdn recover --adopt\n")
		f.takes(remedy.AdoptFirst, tenant.refusal("undo"))
		f.matches("record list own.example", "text")
	})
}

func TestOffersAfterAnEpochBumpWork(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, _ := loseText(t)
		f.succeeds("recover --bump-epoch")
		wantText(t, f.succeeds("status"), "    gdn apply\n")
		f.takes(remedy.AcceptUnchecked, f.shell(exitError, "gdn apply"))
		elapse(time.Minute)
		f.answers("www.own.example", dns.TypeTXT)
	})
}

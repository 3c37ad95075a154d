package compat

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

const (
	joinedSettings = "joined/edge.env"
	learnedFile    = "joined/learned-checks.jsonl"
	learnedPath    = "/pricing"
	burstSize      = 60

	// rejectedAddress is the rejected edit in the zone of the open request.
	rejectedAddress = "192.0.2.66"
)

func burstName(i int) string { return fmt.Sprintf("host%d.dyn.example.com", i) }

// as returns g with the token in NAME.token.
func (g gdn) as(name string) gdn {
	return g.with("GUARDYN_TOKEN=" + readFile(g.t, g.dir, name+".token"))
}

// joinedPlaces maps the placeholders in the fixture's joinedSettings to the values of this run.
func (g gdn) joinedPlaces(n node) map[string]string {
	return map[string]string{
		fixtureDir: g.dir, fixtureAPI: g.getenv("GUARDYN_NODE_LISTEN"),
		"dns.invalid": n.dns, "http.invalid": n.http, "admin.invalid": n.admin,
	}
}

// startJoined starts the joined node with nothing but its directory.
func (g gdn) startJoined() node {
	n := node{dns: freeAddr(g.t), http: freeAddr(g.t), admin: freeAddr(g.t)}
	settings := readFile(g.t, g.dir, joinedSettings)
	for placeholder, value := range g.joinedPlaces(n) {
		settings = strings.ReplaceAll(settings, placeholder, value)
	}
	writeFile(g.t, g.dir, joinedSettings, settings)
	g.env = nil
	n.stop = g.start("edge --env-file "+joinedSettings, "http://"+n.admin+"/healthz")
	return n
}

func (g gdn) expectBake() {
	baking := object{"evidence": object{"bake": object{"state": "watching"}}}
	testwait.Eventually(g.t, "the bake", func() error {
		return contains("rollout", decode[any](g.t, g.run("rollout status --json")), baking)
	})
}

var lastSeen = regexp.MustCompile(`"seen":"[^"]+"`)

// renewLearned keeps the entries in a node's file from expiring.
func (g gdn) renewLearned(file string) {
	seenNow := fmt.Sprintf(`"seen":%q`, time.Now().Format(time.RFC3339))
	renewed := lastSeen.ReplaceAllString(readFile(g.t, g.dir, file), seenNow)
	writeFile(g.t, g.dir, file, renewed)
}

// renewActivity keeps the bake, the changes and the learned entries from expiring.
func renewActivity(g gdn, database string) {
	g.renewLearned(learnedFile)
	renewRows(g, database)
}

// renewRows keeps the bakes and changes in a database from expiring.
func renewRows(g gdn, database string) {
	t, now := g.t, time.Now()
	driver, source, storedNow := "pgx", database, any(now)
	dialect := strings.NewReplacer()
	if file, ok := strings.CutPrefix(database, "sqlite:"); ok {
		driver, source, storedNow = "sqlite", filepath.Join(g.dir, file), now.UnixMicro()
		dialect = strings.NewReplacer("edge.", "")
	}
	db, err := sql.Open(driver, source)
	check(t, err)
	defer db.Close()
	for _, statement := range []string{
		// A bake starts at its rollout's decision, which cannot be edited. Its hour or half hour
		// becomes a century.
		`UPDATE edge.observation SET created_at = $1, terms = replace(terms, ':3600000,', ':3153600000000,')`,
		`UPDATE edge.observation SET created_at = $1, terms = replace(terms, ':1800000,', ':3153600000000,')`,
		"UPDATE edge.change SET created_at = $1, updated_at = $1",
	} {
		_, err := db.Exec(dialect.Replace(statement), storedNow)
		check(t, err)
	}
}

// checkActivity continues the work that generateActivity left unfinished.
func checkActivity(g gdn, r release, database string) {
	t := g.t
	renewActivity(g, database)
	g = g.upgrade(database).with("GUARDYN_NODE_LISTEN=" + freeAddr(t))

	// With the control plane down, the settings and the hold must come from the node's directory.
	n := g.startJoined()
	n.expectDNS(t, "www.example.com", dns.TypeA, savedAddress)
	n.expectDNS(t, "baking.example.com", dns.TypeTXT, `"before"`)

	g.serve(database)
	g.expectBake()
	// Releases before the eighth always rolled back, but no operator chose that.
	if bake := decode[object](t, g.run("cluster show --json"))["bake"]; bake != nil {
		t.Errorf("the upgrade has set bake=%v", bake)
	}
	checkBurstChange(g)

	g.run("node release joined --yes")
	n.expectDNS(t, "baking.example.com", dns.TypeTXT, `"after"`)
	testwait.Eventually(t, "the joined node to report its learned entries", func() error {
		listed, err := g.try("check list example.com")
		if err == nil && !strings.Contains(listed, learnedPath) {
			return fmt.Errorf("%s is missing:\n%s", learnedPath, listed)
		}
		return err
	})
	checkReviews(g, r, n)
	for i := range burstSize {
		n.expectDNS(t, burstName(i), dns.TypeTXT, quotedMarker)
	}
	n.stop()
	g.expectIntactState("joined")
}

// checkBurstChange reads the change of generateBurst. Its wording is free to change.
func checkBurstChange(g gdn) {
	t := g.t
	released := readFile(t, g.dir, "change.json")
	want := decode[object](t, released)
	shown := g.run(fmt.Sprint("change show --json ", want["id"]))
	for i := range burstSize {
		if name := burstName(i); strings.Contains(shown, name) != strings.Contains(released, name) {
			t.Errorf("the change differs in %s:\n%s", name, shown)
		}
	}
	delete(want, "edits")
	delete(want, "replay")
	check(t, contains("change", decode[any](t, shown), want))
}

// checkReviews publishes the open request, which still needs a second person.
func checkReviews(g gdn, r release, n node) {
	t := g.t
	want := decode[[]any](t, readFile(t, g.dir, "reviews.json"))
	check(t, contains("fixture", want[:2], []any{object{"state": "rejected"}, object{"state": "open"}}))
	open := want[1].(object)
	listsEdits := r.atLeast(sixthRelease)
	if !listsEdits { // the migration has closed it
		want[1] = object{"id": open["id"], "state": "void", "reason": "it was made before release 0.6.0, and does not list its edits"}
	}
	check(t, contains("reviews", decode[any](t, g.as("author").run("review list --json")), want))
	if !listsEdits {
		open = decode[object](t, g.as("author").run("review request --json open.example"))
	}

	apply := fmt.Sprint("apply --json --wait --zone open.example --expect ", open["plan_hash"])
	if _, err := g.as("author").try(apply); !strings.Contains(fmt.Sprint(err), "review_required") {
		t.Fatalf("the author's own apply: %v", err)
	}
	g.as("reviewer").run(apply)
	n.expectDNS(t, "open.example", dns.TypeTXT, quotedMarker)

	if listsEdits {
		checkRejectedNeighbour(g, n)
	}

	// The rejection is in force until the edit is requested again.
	const applyRejected = "apply --wait --zone rejected.example"
	g.as("reviewer").run(applyRejected)
	n.expectDNS(t, "rejected.example", dns.TypeTXT, "")
	g.as("author").run("review request rejected.example")
	g.as("reviewer").run(applyRejected)
	n.expectDNS(t, "rejected.example", dns.TypeTXT, quotedMarker)
}

// checkRejectedNeighbour checks that the rejected edit beside the published request is still saved,
// and needs a new request.
func checkRejectedNeighbour(g gdn, n node) {
	const apply = "apply --wait --zone open.example"
	g.as("reviewer").run(apply)
	n.expectDNS(g.t, "open.example", dns.TypeA, "")
	g.as("author").run("review request open.example")
	g.as("reviewer").run(apply)
	n.expectDNS(g.t, "open.example", dns.TypeA, rejectedAddress)
}

func TestReleasedActivitySQLite(t *testing.T) {
	each(t, since(fifthRelease), func(t *testing.T, r release) {
		checkActivity(r.unpack(t, "activity-sqlite"), r, sqliteURL)
	})
}

func TestReleasedActivitySQLiteBackup(t *testing.T) {
	each(t, since(fifthRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "activity-sqlite")
		g.with("GUARDYN_DATABASE_URL=sqlite:restored.db").run("restore backup")
		checkActivity(g, r, "sqlite:restored.db")
	})
}

//go:build integration && fixtures

package compat

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"

	"github.com/miekg/dns"
)

// generateActivity stops a fleet in the middle of its work. The node "joined" has learned entries,
// and holds back a change that is still baking. Updates have shared a version. Another workspace
// has a rejected review in one zone, and an open one beside a rejected edit in another.
func generateActivity(g gdn, database string) {
	t := g.t
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "page")
	}))
	defer origin.Close()
	g = g.bootstrapFixture(database).with("GUARDYN_NODE_LISTEN=" + freeAddr(t))
	defer g.serve(database)()
	g.run("site add www.example.com --no-tls --origin " + origin.URL)
	g.run("record add example.com @ NS ns.example.net.")
	g.run("record add example.com baking TXT before")
	generateTeam(g)
	g.run(applyDirect)

	n := g.join()
	for client := range byte(3) {
		n.visitFrom(t, net.IPv4(127, 9, client, 1), learnedPath)
	}
	update := generateBurst(g, n)
	g.run("record set example.com baking TXT after")
	g.run(applyTrial + " --bake 1h")
	g.run("node hold joined --yes")
	n.expectDNS(t, "baking.example.com", dns.TypeTXT, `"before"`)
	generateReviews(g)

	writeFile(t, g.dir, "change.json", encode(t, update))
	g.expectBake()
	n.stop()
	g.remove("joined/functions", "joined/run", "settings.env")
	settings := readFile(t, g.dir, joinedSettings)
	for placeholder, value := range g.joinedPlaces(n) {
		settings = strings.ReplaceAll(settings, value, placeholder)
	}
	writeFile(t, g.dir, joinedSettings, settings)
	g.with("GUARDYN_DATABASE_URL=" + database).run("backup backup")
}

// join starts the node "joined", which gets its keys only through a join token.
func (g gdn) join() node {
	t := g.t
	identities := "GUARDYN_SECRET_IDENTITIES=" + g.getenv("GUARDYN_SECRET_IDENTITIES")
	writeFile(t, g.dir, "settings.env", allowOrigins+"\n"+identities+"\n")
	printed := g.run("join-token create --settings-file settings.env")
	token := regexp.MustCompile(`gdnjoin_\S+`).FindString(printed)
	args := fmt.Sprintf("join %s %s --name joined --data joined --addresses %s",
		g.getenv("GUARDYN_NODE_LISTEN"), token, savedAddress)
	n := node{dns: freeAddr(t), http: freeAddr(t), admin: freeAddr(t)}
	g.env = []string{
		"GUARDYN_DNS_LISTEN=" + n.dns, "GUARDYN_HTTP_LISTEN=" + n.http, "GUARDYN_ADMIN_LISTEN=" + n.admin,
		"GUARDYN_HTTPS_LISTEN=127.0.0.1:0",
	}
	n.stop = g.start(args, "http://"+n.admin+"/readyz")
	return n
}

// generateBurst sends updates at once, and returns the change of the last one.
func generateBurst(g gdn, n node) object {
	t := g.t
	key := decode[tsigKey](t, g.run(addTSIGKey))
	n.expectUpdate(t, key, "first.dyn.example.com", dns.RcodeSuccess)
	var senders sync.WaitGroup
	for i := range burstSize {
		senders.Go(func() { n.expectUpdate(t, key, burstName(i), dns.RcodeSuccess) })
	}
	senders.Wait()
	g.foldUpdates()
	newest := decode[[]object](t, g.run("change list --json"))[0]
	check(t, contains("newest change", newest, object{"message": "dynamic update"}))
	change := decode[object](t, g.run(fmt.Sprint("change show --json ", newest["id"])))
	// These depend on the clock or the running nodes.
	deleteFields(change, "created_at", "updated_at", "seen", "nodes", "serving", "state")
	return change
}

func generateReviews(g gdn) {
	author := g.as("author")
	author.run("review require on")
	request := func(zone, record string) string {
		author.run("record add " + zone + " @ " + record)
		return decode[object](g.t, author.run("review request --json -m please "+zone))["id"].(string)
	}
	g.as("reviewer").run("review reject -m no " + request("open.example", "A "+rejectedAddress))
	request("open.example", "TXT "+marker)
	g.as("reviewer").run("review reject -m no " + request("rejected.example", "TXT "+marker))
	reviews := decode[any](g.t, author.run("review list --json"))
	deleteFields(reviews, "url") // it has the control plane's port
	writeFile(g.t, g.dir, "reviews.json", encode(g.t, reviews))
}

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

	"github.com/guardyn-edge/guardyn/internal/testing/testwait"
)

// generateActivity stops a fleet in the middle of its work. The node "joined" has learned entries,
// and holds back a change that is still baking. Updates have shared a change, and another workspace
// has an open and a rejected review.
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
	shared := generateBurst(g, n)
	g.run("record set example.com baking TXT after")
	g.run(applyTrial + " --bake 1h")
	g.run("node hold joined --yes")
	n.expectDNS(t, "baking.example.com", dns.TypeTXT, `"before"`)
	generateReviews(g)

	writeFile(t, g.dir, "change.json", encode(t, shared))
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

// generateBurst sends updates at once, and returns a change that several of them share.
func generateBurst(g gdn, n node) object {
	t := g.t
	key := decode[tsigKey](t, g.run(addTSIGKey))
	n.expectUpdate(t, key, "first.dyn.example.com", dns.RcodeSuccess)
	var senders sync.WaitGroup
	for i := range burstSize {
		senders.Go(func() { n.expectUpdate(t, key, burstName(i), dns.RcodeSuccess) })
	}
	senders.Wait()
	testwait.Until(t, "the updates are published", func() bool {
		return len(decode[[]any](t, g.run("change list --open --json"))) == 0
	})
	for _, change := range decode[[]object](t, g.run("change list --limit 100 --json")) {
		if change["message"] == "combined dynamic updates" {
			shared := decode[object](t, g.run(fmt.Sprint("change show --json ", change["id"])))
			// These depend on the clock or the running nodes.
			deleteFields(shared, "created_at", "updated_at", "seen", "nodes", "serving", "state")
			return shared
		}
	}
	t.Fatal("no updates shared a change")
	return nil
}

func generateReviews(g gdn) {
	author := g.as("author")
	author.run("review require on")
	request := func(zone string) string {
		author.run("record add " + zone + " @ TXT " + marker)
		return decode[object](g.t, author.run("review request --json -m please "+zone))["id"].(string)
	}
	request("open.example")
	g.as("reviewer").run("review reject -m no " + request("rejected.example"))
	reviews := decode[any](g.t, author.run("review list --json"))
	deleteFields(reviews, "url") // it has the control plane's port
	writeFile(g.t, g.dir, "reviews.json", encode(g.t, reviews))
}

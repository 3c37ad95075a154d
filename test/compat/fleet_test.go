package compat

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

const (
	sqliteURL    = "sqlite:control.db"
	allowOrigins = "GUARDYN_ALLOWED_ORIGINS=127.0.0.0/8"
	applyDirect  = "apply --direct --accept-disruption --wait"
	applyTrial   = "apply --coordinated --confirm-window 60s --soak 1s --accept-disruption --wait"
)

// bootstrap initializes a database and returns the variables that hold the new keys and token.
func (g gdn) bootstrap(database string) []string {
	identity := decode[map[string]string](g.t, g.run("keys identity --json"))
	operator := decode[object](g.t, g.with("GUARDYN_DATABASE_URL="+database).
		run("migrate --json --bootstrap-operator operator@example.com --workspace main"))
	return append(regexp.MustCompile(`GUARDYN_\w+=\w+`).FindAllString(g.run("keys generate"), -1),
		"GUARDYN_SECRET_RECIPIENT="+identity["recipient"],
		"GUARDYN_SECRET_IDENTITIES="+identity["identity"],
		"GUARDYN_TOKEN="+operator["token"].(string))
}

// at returns g configured for a control plane at addr.
func (g gdn) at(addr string) gdn {
	return g.with("GUARDYN_LISTEN="+addr, "GUARDYN_API_URL=http://"+addr)
}

func (g gdn) getenv(name string) (value string) {
	for _, variable := range g.env {
		if v, ok := strings.CutPrefix(variable, name+"="); ok {
			value = v
		}
	}
	return value
}

func (g gdn) serve(database string) (stop func()) {
	// Lookups of DS records must stay on this machine.
	g.env = append([]string{"GUARDYN_ALIAS_RESOLVERS=127.0.0.1:1"}, g.env...) // the caller's value wins
	return g.with("GUARDYN_DATABASE_URL="+database, allowOrigins).
		start("serve", g.getenv("GUARDYN_API_URL")+"/readyz")
}

type node struct {
	dns, http, admin string
	stop             func()
}

func (g gdn) addNode(name, flags string) node {
	added := decode[object](g.t, g.run("node add --json "+name+" "+flags))
	writeFile(g.t, g.dir, name+".token", added["token"].(string))
	return g.startNode(name)
}

// startNode starts the node whose token is in NAME.token and whose state is in the directory NAME.
func (g gdn) startNode(name string) node {
	n := node{dns: freeAddr(g.t), http: freeAddr(g.t), admin: freeAddr(g.t)}
	n.stop = g.with(
		"GUARDYN_NODE_TOKEN="+readFile(g.t, g.dir, name+".token"), "GUARDYN_STATE_DIR="+name,
		"GUARDYN_DNS_LISTEN="+n.dns, "GUARDYN_HTTP_LISTEN="+n.http, "GUARDYN_ADMIN_LISTEN="+n.admin,
		"GUARDYN_EDGE_ADDRESSES=192.0.2.53",
	).start("edge", "http://"+n.admin+"/healthz")
	return n
}

// expectDNS waits until the node's answer section has exactly the given record data.
func (n node) expectDNS(t testing.TB, name string, qtype uint16, want string) {
	t.Helper()
	testwait.Eventually(t, "the DNS answer", func() error {
		reply, err := dns.Exchange(new(dns.Msg).SetQuestion(name+".", qtype), n.dns)
		if err != nil {
			return err
		}
		var got []string
		for _, rr := range reply.Answer {
			got = append(got, strings.TrimPrefix(rr.String(), rr.Header().String()))
		}
		if reply.Rcode != dns.RcodeSuccess || strings.Join(got, ", ") != want {
			return fmt.Errorf("want %q, got:\n%s", want, reply)
		}
		return nil
	})
}

// bridgeDocument returns a document that runs without a broker and differs in every version.
func bridgeDocument(version int) string {
	return fmt.Sprintf(`version: 1
bridge:
  deployment_mode: clustered
  cluster: {rollout: coordinated, members: [a], confirm_window: 60s, soak: 1s}
  drain_timeout: %ds
`, version)
}

// startBridge starts a one-member cohort and returns a CLI for it.
func (g gdn) startBridge(source, store, flags string) (cli gdn, stop func()) {
	addr := freeAddr(g.t)
	g = g.with("GUARDYN_BRIDGE_SOURCE="+source, "GUARDYN_BRIDGE_ROLLOUT_STORE="+store,
		"GUARDYN_BRIDGE_TOKEN=test", "GUARDYN_BRIDGE_URL=http://"+addr,
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true")
	g.run("bridge migrate")
	return g, g.start("bridge --member-id a --state-dir state --listen "+addr+" "+flags,
		"http://"+addr+"/readyz")
}

// rollBridge saves the given version and waits until the member has confirmed it.
func (g gdn) rollBridge(version int) {
	writeFile(g.t, g.dir, "next.yaml", bridgeDocument(version))
	g.run("bridge put next.yaml --if-match *")
	g.expectBridge(object{"rollout": object{
		"state": "confirmed", "confirmed": object{"version": float64(version)},
	}})
}

func (g gdn) expectBridge(status object) {
	testwait.Eventually(g.t, "the bridge status", func() error {
		return contains("bridge status", decode[any](g.t, g.run("bridge status --json")), status)
	})
}

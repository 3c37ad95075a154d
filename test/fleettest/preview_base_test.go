package fleettest_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// delayVersions makes previews reach the first node before the versions that precede them.
func delayVersions(t *testing.T, f fleet, delay time.Duration) {
	f.interceptVersions(f.Nodes[0], func(*http.Response) { wait.Sleep(t.Context(), delay) })
	elapse(5 * time.Second)
}

// damageVersions keeps a node in contact, but makes it reject each version that it polls for.
func (f fleet) damageVersions(n *rig.Node) (repair func()) {
	f.interceptVersions(n, func(r *http.Response) {
		body, _ := io.ReadAll(r.Body) // a short body is damaged too
		r.Body.Close()
		if len(body) > 0 {
			body[len(body)-1] ^= 1
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
	})
	return func() { n.Reconfigure(func(c *edgehost.EdgeConfig) { c.APIURL = f.URL }) }
}

// interceptVersions restarts a node behind a proxy, which calls edit with each version that it relays.
func (f fleet) interceptVersions(n *rig.Node, edit func(*http.Response)) {
	target, err := url.Parse(f.URL)
	f.Must(target, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = &http.Transport{DialContext: n.Host.DialContext, DisableKeepAlives: true} // so that Disconnect applies
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path == "/v1/node/config" && r.StatusCode == http.StatusOK {
			edit(r)
		}
		return nil
	}
	address := f.Serve(":0", proxy.ServeHTTP)
	n.Reconfigure(func(c *edgehost.EdgeConfig) { c.APIURL = "http://" + address })
	// Until its first report, the node counts as stopped.
	testwait.Until(f.t, "the restarted node's report", func() bool { return f.presenceOf(n.Name) != string(nodeproto.Stopped) })
}

func TestChangeIsNotBlamedForAVersionThatANodeStillInstalls(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		delayVersions(t, f, 400*time.Millisecond)
		u.want("NOERROR", "add host TXT one", "delete www A")
		u.serves("www", dns.TypeA, 0)
		u.want("NOERROR", "add host TXT mistake")

		f.gdn(exitGood, "undo", u.last().ID) // it folds the updates first
		elapse(time.Second)
		u.everyNodeHas("host", "one")

		// A change's own harm still counts in the same situation.
		u.want("NOERROR", "add printer TXT used")
		u.serves("printer", dns.TypeTXT, 1)
		u.serves("printer", dns.TypeTXT, 1)
		u.want("NOERROR", "delete host TXT")
		editor, _ := u.as("deploy", "editor", &client.TokenScope{Actions: []string{"edit", "publish"}})
		out, errs := editor.gdn(exitError, "record", "rm", u.zone, "printer", "TXT", "--publish", "--wait")
		wantTexts(t, out+errs, "printer.t0.example", "NXDOMAIN")
		u.everyNodeHas("printer", "used")
	})
}

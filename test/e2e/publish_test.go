package e2e_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/support/marks"
)

// marked is a configuration in which everything that one answer can show carries the same mark: two
// records of one RRset, a chain over two zones, and three places that a proxied answer passes.
type marked struct {
	f *fleet
	c *client.Client
}

func newMarked(f *fleet) *marked {
	f.t.Helper()
	c, err := client.New("http://"+f.apiAddr, f.token, nil)
	if err != nil {
		f.t.Fatal(err)
	}
	f.gdn("zone", "create", "one.test")
	f.gdn("zone", "create", "two.test")
	f.gdn("settings", "set", "one.test", "version_header=true")
	f.gdn("pool", "set", "one.test", "default", f.file("pool.yaml", "origins:\n  - {name: demo, address: \""+f.origin+"\"}\n"))
	return &marked{f, c}
}

// publish writes mark k everywhere and applies. It returns the version.
func (m *marked) publish(ctx context.Context, k int) (uint64, error) {
	if err := m.write(ctx, k); err != nil {
		return 0, err
	}
	res, err := m.c.Apply(ctx, client.ApplyRequest{Message: fmt.Sprintf("mark %d", k), AcceptDisruption: true})
	if err != nil {
		return 0, fmt.Errorf("apply: %w", err)
	}
	return res.Version, nil
}

// write writes mark k everywhere, for the next apply.
func (m *marked) write(ctx context.Context, k int) error {
	return marks.Write(ctx, m.c, k)
}

// askMark asks a node by DNS and returns the mark, or an error for anything but a whole answer of one
// version.
func askMark(c *dns.Client, server string, q dns.Question) (string, error) {
	msg := new(dns.Msg)
	msg.SetQuestion(q.Name, q.Qtype)
	in, _, err := c.Exchange(msg, server)
	if err != nil {
		return "", err
	}
	return marks.OfAnswer(in)
}

// askPage fetches the proxied page and checks that every part of the answer is of one version.
func askPage(c *http.Client, addr string) (mark string, err error) {
	return askURL(c, "http://"+addr+"/page?x=1")
}

// askURL is askPage for a node's URL of the page.
func askURL(c *http.Client, url string) (mark string, err error) {
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	req.Host = "www.one.test"
	resp, err := c.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return "", err
	}
	return marks.OfPage(resp, string(body))
}

// TestControlPlaneAway kills the control plane: nodes answer; a node killed and started without it answers
// from its disk; once the control plane is back, one apply reaches both.
func TestControlPlaneAway(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "", 2)
	m := newMarked(f)
	version, err := m.publish(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	f.serving(version)

	f.control.Kill()
	f.answers("1")
	f.nodes[1].Kill()
	f.nodes[1].start()
	f.await("node back from its disk", func() error {
		_, err := askPage(http.DefaultClient, f.nodes[1].http)
		return err
	})
	f.answers("1")

	f.startControl()
	if version, err = m.publish(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	f.serving(version)
	f.answers("2")
	if out := f.gdn("node", "list"); !strings.Contains(out, "edge-1") || !strings.Contains(out, "edge-2") {
		t.Errorf("node list:\n%s", out)
	}
}

// TestNodeTellsItself asks a node by DNS which one it is and what it serves.
func TestNodeTellsItself(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "", 1)
	f.gdn("zone", "create", "one.test")
	f.gdn("apply", "-m", "first")
	f.serving(1)
	q := new(dns.Msg)
	q.SetQuestion("version.guardyn.", dns.TypeTXT)
	q.Question[0].Qclass = dns.ClassCHAOS
	q.SetEdns0(1232, false)
	q.IsEdns0().Option = append(q.IsEdns0().Option, &dns.EDNS0_NSID{Code: dns.EDNS0NSID})
	in, err := dns.Exchange(q, f.nodes[0].dns)
	if err != nil {
		t.Fatal(err)
	}
	if len(in.Answer) != 1 || !strings.Contains(in.Answer[0].String(), "version=1") {
		t.Errorf("version: %s", in)
	}
	if opt := in.IsEdns0(); opt == nil || len(opt.Option) != 1 || opt.Option[0].String() != hex.EncodeToString([]byte("edge-1")) {
		t.Errorf("NSID: %s", in)
	}
}

// answers checks that every node answers by DNS and HTTP with mark.
func (f *fleet) answers(mark string) {
	f.t.Helper()
	for _, n := range f.nodes {
		for _, network := range []string{"udp", "tcp"} {
			got, err := askMark(&dns.Client{Net: network}, n.dns, dns.Question{Name: "alias.one.test.", Qtype: dns.TypeTXT})
			if err != nil || got != mark {
				f.t.Errorf("%s over %s: mark %q, %v; want %q", n.name, network, got, err, mark)
			}
		}
		if got, err := askPage(http.DefaultClient, n.http); err != nil || got != mark {
			f.t.Errorf("%s over HTTP: mark %q, %v; want %q", n.name, got, err, mark)
		}
	}
}

// TestSecondNodeOnOneDirectory proves that two processes never share a state directory.
func TestSecondNodeOnOneDirectory(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "", 1)
	n := f.nodes[0]
	second := startProcess(t, "second node", []string{
		"GUARDYN_API_URL=http://" + f.apiAddr, "GUARDYN_NODE_TOKEN=" + n.token,
		"GUARDYN_CONFIG_PUBLIC_KEYS=" + f.key.Public().String(), "GUARDYN_STATE_DIR=" + n.dir,
		"GUARDYN_DNS_LISTEN=127.0.0.1:0", "GUARDYN_HTTP_LISTEN=127.0.0.1:0", "GUARDYN_ADMIN_LISTEN=127.0.0.1:0",
	}, "edge")
	<-second.Ended
	if code := second.Cmd.ProcessState.ExitCode(); code != 1 || !strings.Contains(second.Output.String(), "in use by another process") {
		t.Errorf("exit code %d:\n%s", code, second.Output)
	}
	if c, err := net.Dial("tcp", n.http); err != nil {
		t.Errorf("the first node is gone: %v", err)
	} else {
		_ = c.Close()
	}
}

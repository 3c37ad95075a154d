package rig

import (
	"context"
	"io"
	"net/http"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
)

// Node is an edge node on a host of its own.
type Node struct {
	*edgehost.Edge
	Name, ID, Token string
	Host            *memnet.Host

	fleet  *Fleet
	config edgehost.EdgeConfig
}

// AddNode registers a node, starts it and appends it to f.Nodes.
func (f *Fleet) AddNode(node client.NewNode) *Node {
	f.t.Helper()
	created, err := f.API.CreateNode(f.t.Context(), node)
	f.Must(created, err)
	n := f.StartNode(created.Secret)
	n.Name, n.ID = node.Name, created.Node.ID
	f.Nodes = append(f.Nodes, n)
	return n
}

// StartNode starts a node with an existing token and an empty state directory. It does not append
// the node to f.Nodes.
func (f *Fleet) StartNode(token string) *Node {
	f.t.Helper()
	n := &Node{Token: token, Host: f.newNodeHost(), fleet: f}
	plane := f.options.control
	trusted, err := seal.Trust(plane.SigningKey.Public())
	f.Must(trusted, err)
	cfg := edgehost.EdgeConfig{
		APIURL: f.URL, Token: token, PublicKeys: trusted, StateDir: f.t.TempDir(), Network: n.Host,
		DNSAddr: ":53", HTTPAddr: ":80", AdminAddr: ":9090", AllowedOrigins: loopback,
		Logger: plane.Logger, TraceEndpoint: plane.TraceEndpoint,
	}
	for _, change := range f.options.nodes {
		change(&cfg)
	}
	n.config = cfg
	n.Start()
	f.t.Cleanup(func() {
		n.Host.Reconnect(f.controlHost)
		n.Stop()
	})
	return n
}

// Node returns the newest node with a name.
func (f *Fleet) Node(name string) *Node {
	f.t.Helper()
	for _, n := range slices.Backward(f.Nodes) {
		if n.Name == name {
			return n
		}
	}
	f.t.Fatalf("the fleet has no node %s", name)
	return nil
}

// Disconnect stops all traffic between a node and the control plane, without an error on either
// side. The node still reaches its clients and origins.
func (f *Fleet) Disconnect(name string) { f.Node(name).Host.Disconnect(f.controlHost) }

// Reconnect undoes Disconnect, and delivers the data that was held back.
func (f *Fleet) Reconnect(name string) { f.Node(name).Host.Reconnect(f.controlHost) }

// Start starts a new process on the state directory of a stopped node.
func (n *Node) Start() {
	n.fleet.t.Helper()
	started, err := edgehost.StartEdge(n.fleet.t.Context(), n.config)
	n.fleet.Must(nil, err)
	n.Edge = started
}

// StateDir returns the node's state directory.
func (n *Node) StateDir() string { return n.config.StateDir }

// Stop shuts the node down.
func (n *Node) Stop() {
	if err := n.Close(context.Background()); err != nil {
		n.fleet.t.Errorf("stop %s: %v", n.Name, err)
	}
}

// Lookup sends the node a DNS query over TCP.
func (n *Node) Lookup(name string, qtype uint16) (*dns.Msg, error) {
	ctx := network.NewContext(context.Background(), n.fleet.Local)
	return network.ExchangeDNS(ctx, "tcp", n.DNSAddr(), new(dns.Msg).SetQuestion(dns.Fqdn(name), qtype))
}

// Request sends the node a GET request for an http URL. headers alternates names and values.
func (n *Node) Request(url string, headers ...string) (resp *http.Response, body string, err error) {
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return nil, "", err
	}
	req.URL.Host = n.HTTPAddr()
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Add(pair[0], pair[1])
	}
	if resp, err = n.fleet.visitors[n.fleet.visits.Add(1)%visitors].Do(req); err != nil {
		return nil, "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	return resp, string(data), err
}

// Admin returns a page of the node's admin server, such as /metrics.
func (n *Node) Admin(path string) string {
	n.fleet.t.Helper()
	return n.fleet.Get("http://" + n.AdminAddr() + path)
}

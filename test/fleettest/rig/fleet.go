// Package rig runs a real control plane and real nodes in the test process, on a private in-memory
// network. Inside synctest.Test, a fleet runs in virtual time with production timeouts.
package rig

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/test/support/testsqlite"
)

// Fleet is a control plane and its nodes. Its methods fail the test on an error, unless they return
// one. Everything stops when the test ends.
type Fleet struct {
	Control *controlhost.Control
	// URL is the control plane's. Token is an operator's, and API uses it.
	URL, Token string
	API        *client.Client
	// Nodes lists the nodes in the order in which they were added.
	Nodes []*Node
	// Net is the fleet's network. Local is its host 127.0.0.1, where the test's clients and origins
	// run. HTTP is a client on that host.
	Net   *memnet.Net
	Local *memnet.Host
	HTTP  *http.Client

	t           *testing.T
	options     options
	controlHost *memnet.Host
	started     int // the number of node processes so far
	hasZone     bool
	visitors    [visitors]*http.Client
	visits      atomic.Uint64
}

// visitors is the number of addresses from which Node.Request sends in turn. It is prime, so that
// every node sees all of them.
const visitors = 13

type options struct {
	control controlhost.ControlConfig
	nodes   []func(*edgehost.EdgeConfig)
}

// An Option changes the configuration of a fleet.
type Option func(*options)

// WithControl changes the control plane's configuration. Nodes use its Logger and TraceEndpoint too.
func WithControl(change func(*controlhost.ControlConfig)) Option {
	return func(o *options) { change(&o.control) }
}

// WithNodes changes the configuration of each node.
func WithNodes(change func(*edgehost.EdgeConfig)) Option {
	return func(o *options) { o.nodes = append(o.nodes, change) }
}

var (
	migrated = testsqlite.NewTemplate(controlhost.Migrate)
	loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
)

// NewFleet starts a control plane on SQLite, and a cohort of nodes named edge-1, edge-2 and so on.
// Nothing is published yet.
func NewFleet(t *testing.T, nodes int, with ...Option) *Fleet {
	t.Helper()
	f := &Fleet{t: t, Net: memnet.New(64 << 10)}
	f.Local, f.controlHost = f.Net.Host("127.0.0.1"), f.Net.Host("127.0.1.1")
	f.HTTP = &http.Client{Transport: network.Transport(f.Local)}
	for i := range f.visitors {
		f.visitors[i] = &http.Client{Transport: network.Transport(f.Net.Host(fmt.Sprintf("127.0.3.%d", i+1)))}
	}
	key, err := seal.GenerateSigningKey()
	f.Must(key, err)
	f.options.control = controlhost.ControlConfig{
		DatabaseURL: migrated.URL(t), SigningKey: key, AllowedOrigins: loopback, Network: f.controlHost,
	}
	for _, option := range with {
		option(&f.options)
	}
	f.Control, err = controlhost.StartControl(t.Context(), f.options.control)
	f.Must(nil, err)
	t.Cleanup(func() { _ = f.Control.Close(context.Background()) }) // a test may have closed the database

	operator, err := access.Bootstrap(t.Context(), f.Control.Store(), time.Now(), "operator@example.com", "Acme")
	f.Must(operator, err)
	f.URL, f.Token = "http://"+f.Control.Addr(), operator.Token.Secret
	f.API, err = client.New(f.URL, f.Token, f.HTTP)
	f.Must(nil, err)
	for i := range nodes {
		f.AddNode(client.NewNode{Name: fmt.Sprintf("edge-%d", i+1), Cohort: true})
	}
	return f
}

// Must fails the test if err is not nil. It accepts both results of a call.
func (f *Fleet) Must(_ any, err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

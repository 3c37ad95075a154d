package nats

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// Probe tries a session's settings over a temporary connection. It succeeds if any of the session's
// addresses works.
func Probe(ctx context.Context, cfg session.Config, depth clientconn.ProbeDepth) error {
	if depth == clientconn.Address {
		cfg.Session.Credentials = ""
	}
	s, err := New(cfg)
	if err != nil {
		return err
	}
	c := &client{ctx: ctx, dial: s.dial, attempts: &s.attempts, servers: serverList(cfg.Session)}
	defer c.closeSocket()
	defer context.AfterFunc(ctx, c.closeSocket)()
	nc, err := nats.Connect(c.servers, append(s.clientOptions(), nats.SetCustomDialer(c), nats.NoReconnect(), nats.Timeout(clientconn.ProbeTimeout))...)
	if err == nil {
		nc.Close()
	}
	if depth == clientconn.Address && errors.Is(err, nats.ErrAuthorization) {
		return nil
	}
	return err
}

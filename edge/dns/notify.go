package dns

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/sys/watch"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// maxExchanges limits the messages that await a response from one secondary.
	maxExchanges    = 16
	exchangeTimeout = 2 * time.Second
	// The pause before a secondary is asked for its serial doubles from minPollDelay to maxPollDelay.
	minPollDelay = 50 * time.Millisecond
	maxPollDelay = time.Minute
	// renotifyDelay is the pause from which an acknowledged NOTIFY is repeated, because the transfer
	// that it caused must have failed.
	renotifyDelay = 3 * time.Second
)

// notifier announces each serial that the node can transfer to the zone's secondaries (RFC 1996), and
// polls them until they have it.
type notifier struct {
	*Server
	running sync.WaitGroup
	mu      sync.Mutex // guards the field active of each follower
}

// subscription is one secondary of one zone.
type subscription struct {
	zone    zone.Name
	address netip.AddrPort
}

// follower holds the newest state to announce to a subscription, or nil once that is removed.
type follower struct {
	subscription
	latest watch.Value[zonedns.Served]
	slots  chan struct{} // shared by the zones of one secondary, so that a dead one delays no other
	active bool          // a goroutine is running follow
}

// run returns once ctx is done and every exchange has ended.
func (n *notifier) run(ctx context.Context) {
	defer n.running.Wait()
	var followers map[subscription]*follower
	for {
		changed := n.config.State.Changed()
		followers = n.scan(ctx, followers)
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		if !wait.Sleep(ctx, minPollDelay/5) { // a scan covers a burst of changes
			return
		}
	}
}

// scan gives each follower the state that the node can now transfer, and returns the current followers.
func (n *notifier) scan(ctx context.Context, old map[subscription]*follower) map[subscription]*follower {
	view := n.config.Live.Load()
	if view == nil || n.config.State.Awaiting() {
		return old
	}
	current, slots := map[subscription]*follower{}, map[netip.AddrPort]chan struct{}{}
	for sub, f := range old {
		slots[sub.address] = f.slots
	}
	for s := range n.config.State.All() {
		secondaries := s.Secondaries()
		if len(secondaries) == 0 {
			continue
		}
		z, offset := view.ZoneForWire([]byte(zonedns.Apex(s.Name)))
		if z == nil || offset != 0 || z.Config.ID != s.Zone {
			continue
		}
		for _, address := range secondaries {
			sub := subscription{s.Name, address}
			if slots[address] == nil {
				slots[address] = make(chan struct{}, maxExchanges)
			}
			f := cmp.Or(old[sub], &follower{subscription: sub, slots: slots[address]})
			if current[sub] = f; f.latest.Load() != s {
				if _, err := n.config.contents(s); err == nil {
					n.announce(ctx, f, s)
				}
			}
		}
	}
	for sub, f := range old {
		if current[sub] == nil {
			f.latest.Store(nil)
		}
	}
	return current
}

func (n *notifier) announce(ctx context.Context, f *follower, s *zonedns.Served) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if f.latest.Store(s); f.active {
		return
	}
	f.active = true
	n.running.Go(func() {
		for active := true; active; {
			s := f.latest.Load()
			if s != nil {
				n.follow(ctx, f, s)
			}
			n.mu.Lock()
			f.active = f.latest.Load() != s
			active = f.active
			n.mu.Unlock()
		}
	})
}

// follow returns when the secondary has the serial of s, or s is outdated. It always records at
// least one observation, so that frequent changes do not hide a failure.
func (n *notifier) follow(ctx context.Context, f *follower, s *zonedns.Served) {
	name, acknowledged := s.Name.String()+".", false
	var last zonedns.Observation
	for delay := minPollDelay; ; delay = min(2*delay, maxPollDelay) {
		var notifyErr error
		if !acknowledged || delay >= renotifyDelay {
			_, notifyErr = n.exchange(ctx, f, s, new(mdns.Msg).SetNotify(name))
			event := zonedns.NotifyAcknowledged
			if acknowledged = notifyErr == nil; !acknowledged {
				event, notifyErr = zonedns.NotifyFailed, fmt.Errorf("NOTIFY: %w", notifyErr)
			}
			n.tcp.counters.events[event].Add(1)
		}
		select {
		case <-time.After(delay):
		case <-f.latest.Changed(s):
		case <-ctx.Done():
		}
		if ctx.Err() != nil || f.latest.Load() == nil {
			return
		}
		serial, err := n.serialOf(ctx, f, s)
		if ctx.Err() != nil {
			return
		}
		seen, done := zonedns.Observation{Serial: serial}, err == nil && serial == s.Head.Serial
		if err = cmp.Or(notifyErr, err); err != nil && !done {
			seen.Error = err.Error()
		}
		if seen != last || delay == minPollDelay {
			n.config.State.SawSecondary(s.Name, f.address, seen)
		}
		if last = seen; done || f.latest.Load() != s {
			return
		}
	}
}

func (n *notifier) serialOf(ctx context.Context, f *follower, s *zonedns.Served) (uint32, error) {
	query := new(mdns.Msg).SetQuestion(s.Name.String()+".", mdns.TypeSOA)
	query.RecursionDesired = false
	response, err := n.exchange(ctx, f, s, query.SetEdns0(udpSize, false))
	if err != nil {
		return 0, fmt.Errorf("SOA query: %w", err)
	}
	for _, rr := range response.Answer {
		if soa, ok := rr.(*mdns.SOA); ok && response.Authoritative && mdns.CanonicalName(soa.Hdr.Name) == query.Question[0].Name {
			return soa.Serial, nil
		}
	}
	return 0, errors.New("SOA query: the secondary does not serve the zone")
}

// exchange sends a signed message over UDP, and returns a signed response without an error code.
func (n *notifier) exchange(ctx context.Context, f *follower, s *zonedns.Served, m *mdns.Msg) (*mdns.Msg, error) {
	key := s.NotifyKey(f.address, n.config.Now())
	if key == nil {
		return nil, errors.New("the key has expired, or this node cannot decrypt it")
	}
	select {
	case f.slots <- struct{}{}:
		defer func() { <-f.slots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	keyName := key.Name.String() + "."
	client := &mdns.Client{
		Net: "udp", Timeout: exchangeTimeout, Dialer: &net.Dialer{LocalAddr: n.sourceFor(f.address.Addr())},
		TsigSecret: map[string]string{keyName: base64.StdEncoding.EncodeToString(s.Secrets[key.Name])},
	}
	conn, err := network.DialDNS(ctx, client, f.address.String())
	if err != nil {
		return nil, withoutAddresses(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	response, _, err := client.ExchangeWithConn(m.SetTsig(keyName, key.Algorithm+".", maxFudge, time.Now().Unix()), conn)
	switch {
	case response != nil && response.IsTsig() != nil && response.IsTsig().Error != 0:
		return nil, fmt.Errorf("the secondary rejected the key %s (%s)", key.Name, mdns.RcodeToString[int(response.IsTsig().Error)])
	case response != nil && response.Rcode != mdns.RcodeSuccess:
		return nil, fmt.Errorf("the secondary answered %s", mdns.RcodeToString[response.Rcode])
	case err != nil:
		return nil, withoutAddresses(err)
	case response.IsTsig() == nil:
		return nil, errors.New("the response is not signed")
	}
	return response, nil
}

// sourceFor returns the address that the node listens on, which is the one that a secondary knows.
// It returns nil if the system must choose.
func (n *notifier) sourceFor(to netip.Addr) net.Addr {
	own := n.addr.Addr()
	if own.IsUnspecified() || own.Is4() != to.Is4() || own.IsLoopback() != to.IsLoopback() {
		return nil
	}
	return net.UDPAddrFromAddrPort(netip.AddrPortFrom(own, 0))
}

// withoutAddresses removes the source port, which would make each failure look new.
func withoutAddresses(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

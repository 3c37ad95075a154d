package mqtt

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

// A broker queues all retained messages of a subscription at once, and drops what exceeds the client's
// queue limit, including live messages. So they are read over a temporary connection, which has its
// own queue, and at QoS 0, which Mosquitto writes to the socket without awaiting acknowledgements.
const (
	// snapshotQuiet is how long no retained message must arrive, because MQTT does not mark the last.
	snapshotQuiet = time.Second
	// maxSnapshotBytes limits the memory for one snapshot. Each message counts snapshotOverhead more.
	maxSnapshotBytes = 64 << 20
	snapshotOverhead = 256
	// maxDisplacements is how many snapshots in a row may end the session's own connection.
	maxDisplacements = 2
	// lateAck is how long a second connection still waits for its CONNACK once it is no longer wanted.
	lateAck = 250 * time.Millisecond
)

var (
	errNotConnected = errors.New("the session is not connected")
	errDisplaced    = errors.New("the broker closes the session's connection when a second one opens")
	errSnapshotSize = fmt.Errorf("they exceed %d MiB", maxSnapshotBytes>>20)
)

// snapshot holds a broker's retained messages in the order of arrival.
type snapshot struct {
	packets []packet
	topics  map[string]bool
	bytes   int
	// sawRetained means that the broker has sent a retained message, even if packets omits it.
	sawRetained bool
}

func (snap *snapshot) add(p packet) error {
	if snap.topics[p.msg.Topic] { // filters can overlap
		return nil
	}
	snap.bytes += snapshotOverhead + len(p.msg.Topic) + publish5Size(&p.msg) + len(p.msg.Payload)
	if snap.bytes > maxSnapshotBytes {
		return errSnapshotSize
	}
	snap.topics[p.msg.Topic] = true
	snap.packets = append(snap.packets, p)
	return nil
}

func (snap *snapshot) messages() []session.Message {
	all := make([]session.Message, len(snap.packets))
	for i, p := range snap.packets {
		all[i] = p.msg
	}
	return all
}

// ReadRetained returns the broker's retained messages that match the filters. It reads them over a
// second connection, and only while the session is connected. With an error it returns those that it
// has read.
func (s *Session) ReadRetained(ctx context.Context, filters []string) ([]session.Message, error) {
	snap, err := s.takeSnapshot(ctx, filters, 0)
	return snap.messages(), err
}

// takeSnapshot is ReadRetained with a subscription at the given QoS. It keeps only what arrives at QoS 0.
func (s *Session) takeSnapshot(ctx context.Context, filters []string, qos byte) (*snapshot, error) {
	snap := &snapshot{topics: map[string]bool{}}
	return snap, s.whileConnected(ctx, filters, qos, func(p packet, settled bool) (bool, error) {
		snap.sawRetained = snap.sawRetained || p.msg.Retain
		if p.msg.Retain && p.msg.QoS == 0 { // the session itself receives the live ones
			return false, snap.add(p)
		}
		return settled, nil
	})
}

// An asideReader receives the messages of a temporary connection, and the responses to its pings.
// settled is true for a response that shows that the retained messages have ended.
type asideReader func(p packet, settled bool) (done bool, err error)

// whileConnected is readAside beside the session's own connection. It stops trying if the broker keeps
// closing that one.
func (s *Session) whileConnected(ctx context.Context, filters []string, qos byte, read asideReader) error {
	s.aside.Lock()
	defer s.aside.Unlock()
	s.mu.Lock()
	l := s.link
	s.mu.Unlock()
	switch {
	case l == nil || l.closed():
		return errNotConnected
	case s.displacements >= maxDisplacements:
		return errDisplaced
	}
	ctx, cancel := l.whileOpen(ctx)
	defer cancel()
	var received bool
	err := s.readAside(ctx, filters, qos, func(p packet, settled bool) (bool, error) {
		received = received || p.msg.Retain
		return read(p, settled)
	})
	s.mu.Lock()
	planned := l.leaving && l.overdue == nil
	s.mu.Unlock()
	switch {
	case errors.Is(err, errDisplaced):
		s.displacements++
	case planned: // the session closed it, as it does for each share of a backlog
	case l.closed() && !received:
		s.displacements++
	default:
		s.displacements = 0
	}
	return err
}

// awaitSnapshot waits until a snapshot has noticed that the session's connection is closed. The next
// connection may then use what the two share.
func (s *Session) awaitSnapshot() {
	s.aside.Lock()
	defer s.aside.Unlock()
}

// connectAside opens a temporary connection with another client ID and no will.
func (s *Session) connectAside(ctx context.Context) (*link, error) {
	clientID := s.clientID + "-" + rand.Text()[:6]
	if s.cfg.Session.Durable() {
		// A broker can derive client IDs from user names. A clean start would then discard the
		// durable session, so first check that the new ID has none.
		// Such a broker closes the session's connection, which cancels ctx, just before it responds.
		checking, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		stop := context.AfterFunc(ctx, func() { time.AfterFunc(lateAck, cancel) })
		defer stop()
		l, ack, err := s.handshakeWith(checking, connect{clientID: clientID, expiry: s.expirySeconds()})
		if err != nil {
			return nil, err
		}
		s.closeAside(l)
		if ack.present {
			return nil, errDisplaced
		}
	}
	// The connection acknowledges nothing, so the window must hold all that it receives at QoS 1.
	l, _, err := s.handshakeWith(ctx, connect{clientID: clientID, clean: true, receiveMaximum: readAheadWindow})
	return l, err
}

func (s *Session) closeAside(l *link) {
	l.buf.Reset()
	s.codec.disconnect(&l.buf)
	_ = l.nc.SetWriteDeadline(time.Now().Add(disconnectTimeout))
	_, _ = l.nc.Write(l.buf.Bytes()) // the connection ends either way
	l.close()
}

// readAside subscribes over a temporary connection, and calls read until that is done or fails.
func (s *Session) readAside(ctx context.Context, filters []string, qos byte, read asideReader) error {
	l, err := s.connectAside(ctx)
	if err != nil {
		return err
	}
	defer s.closeAside(l)
	stopClosing := context.AfterFunc(ctx, l.close)
	defer stopClosing()
	for i, filter := range filters {
		s.codec.subscribe(&l.buf, uint16(i+1), filter, subscribeOptions{qos: qos, snapshot: true})
	}
	var writer sync.WaitGroup
	defer writer.Wait()
	writing, stopWriting := context.WithCancel(ctx)
	defer stopWriting()
	writer.Go(func() { writeAndPing(writing, l) })

	pending, latest := len(filters), time.Now()
	for {
		p, err := s.codec.read(l.r, s.cfg.Now)
		switch {
		case err != nil:
			return fmt.Errorf("connection lost: %w", err)
		case p.kind == disconnect:
			return &disconnectError{p.reason, s.codec.why(p.kind, p.reason, p.text)}
		case p.kind == suback && len(p.granted) == 1 && p.granted[0] >= 0x80:
			return fmt.Errorf("the broker rejected a subscription: %s", s.codec.why(p.kind, p.granted[0], p.text))
		case p.kind == suback:
			pending, latest = pending-1, time.Now()
		case p.kind == publish && p.msg.Retain:
			latest = time.Now()
		case p.kind == pingresp && pending > 0 && time.Since(latest) >= silenceTimeout:
			return errors.New("the broker has not answered a SUBSCRIBE packet")
		}
		settled := p.kind == pingresp && pending == 0 && time.Since(latest) >= snapshotQuiet
		if done, err := read(p, settled); done || err != nil {
			return err
		}
	}
}

// writeAndPing writes l.buf, and then pings until ctx ends. It closes a silent connection.
func writeAndPing(ctx context.Context, l *link) {
	heard := time.Now()
	for tick := time.Tick(snapshotQuiet / 2); ; {
		if l.nc.Received() {
			heard = time.Now()
		}
		putPing(&l.buf)
		_ = l.nc.SetWriteDeadline(time.Now().Add(silenceTimeout))
		_, err := l.nc.Write(l.buf.Bytes())
		l.buf.Reset()
		if err != nil || time.Since(heard) >= silenceTimeout {
			l.close()
			return
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
	}
}

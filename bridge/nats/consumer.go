package nats

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// consumer receives messages for one route.
type consumer struct {
	route  string
	sub    session.Subscription
	prior  <-chan struct{}    // closed when the previous consumer stops; may be nil
	stop   context.CancelFunc // nil until started
	done   chan struct{}
	freed  chan struct{}             // a message was settled
	stream string                    // set once the durable consumer is configured
	name   string                    // likewise
	others []*jetstream.ConsumerInfo // the rest of the route's family

	reportedFirst uint64 // the stream's first sequence at the latest report of discarded messages

	inboxPrefix string // of the reply subjects of pull requests
	pulls       int    // calls to Session.pull; completes the reply subject

	// Guarded by Session.mu.
	ready      bool
	backlog    backlog
	deliveries deliveries
	skips      skips
	err        string
	open       map[place]*taken
	ackWait    time.Duration // the shortest redelivery delay; 0 if not known yet
	lastReply  string        // reply subject of the latest message
	subject    string        // of the current subscription
	rejected   chan error

	delivering sync.Mutex // held while calling sink
	sink       session.Sink
}

// place identifies a message in its stream. It includes the timestamp because a recreated stream
// restarts at sequence 1.
type place struct {
	sequence uint64
	at       time.Time
}

// id returns the session.Message.ID of the message at p.
func (p place) id(stream string) string {
	return stream + " " + strconv.FormatUint(p.sequence, 10) + " " + strconv.FormatInt(p.at.UnixNano(), 10)
}

// taken is a received message that has not been settled.
type taken struct{ reply string } // reply subject of the latest delivery

// Subscribe implements session.Session.
func (s *Session) Subscribe(route string, sub session.Subscription, sink session.Sink) {
	if s.cfg.Session.Core {
		sub.InFlight, sub.Owner = 0, "" // resubscribing for a new value would miss messages
	}
	s.mu.Lock()
	have := s.subs[route]
	s.mu.Unlock()
	if have != nil {
		have.delivering.Lock()
		have.sink = sink // also receives the replaced consumer's last messages
		have.delivering.Unlock()
		if have.sub.Filter.String() == sub.Filter.String() && have.sub.Stream == sub.Stream && have.sub.InFlight == sub.InFlight &&
			have.sub.Consumer == sub.Consumer && have.sub.Start == sub.Start && have.sub.Share == sub.Share && have.sub.Owner == sub.Owner {
			return
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &consumer{route: route, sub: sub, sink: sink, open: map[place]*taken{}, freed: make(chan struct{}, 1)}
	if have != nil {
		c.open, c.freed, c.ackWait = have.open, have.freed, have.ackWait
		if have.stop != nil {
			have.stop()
			c.prior = have.done
		}
	}
	s.subs[route] = c
	s.begin(c)
}

// Unsubscribe implements session.Session. The route can still settle messages that it has received.
func (s *Session) Unsubscribe(ctx context.Context, route string) {
	s.mu.Lock()
	c := s.subs[route]
	delete(s.subs, route)
	if c == nil || c.stop == nil {
		s.mu.Unlock()
		return
	}
	s.former[c] = true
	c.stop()
	s.mu.Unlock()
	select {
	case <-c.done:
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(c)
}

// forget drops a removed route's consumer once it has no unsettled messages. The caller must hold
// s.mu.
func (s *Session) forget(c *consumer) {
	if len(c.open) == 0 {
		delete(s.former, c)
	}
}

// sorted returns the consumers ordered by route ID. The caller must hold s.mu.
func (s *Session) sorted() []*consumer {
	var all []*consumer
	for _, route := range slices.Sorted(maps.Keys(s.subs)) {
		all = append(all, s.subs[route])
	}
	return all
}

// begin starts c if the session is connected. The caller must hold s.mu.
func (s *Session) begin(c *consumer) {
	on := s.conn
	if on == nil {
		return
	}
	ctx, stop := context.WithCancel(on.ctx)
	c.stop, c.done, c.ready = stop, make(chan struct{}), false
	prior, done := c.prior, c.done
	on.work.Go(func() {
		defer close(done)
		defer stop()
		if prior != nil {
			<-prior // its context is already canceled
		}
		var quiet silence
		var warned time.Time
		for attempt := 1; ctx.Err() == nil; attempt++ {
			began := s.cfg.Now()
			err := s.consume(ctx, on, c)
			if ctx.Err() != nil {
				return
			}
			if s.cfg.Now().Sub(began) > time.Second {
				attempt = 1 // it was working, or has already waited
			}
			s.consumes(c, false, err)
			if (errors.Is(err, errInUse) || errors.Is(err, errForeign)) && s.cfg.Now().Sub(warned) >= ownerWarningInterval {
				warned = s.cfg.Now()
				s.cfg.Log.Warn("the route receives nothing, because its consumer belongs to another bridge",
					"session", s.cfg.Session.ID, "route", c.route, "error", err)
			}
			if errors.Is(err, context.DeadlineExceeded) {
				s.timedOut(on, &quiet)
			} else {
				quiet.end()
			}
			s.cfg.Backoff.Wait(ctx, attempt)
		}
	})
}

func (s *Session) consumes(c *consumer, ready bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.ready, c.err = ready, ""
	if err != nil {
		c.err = err.Error()
	}
}

// consume reads messages until ctx ends or an error occurs.
func (s *Session) consume(ctx context.Context, on *connection, c *consumer) error {
	if s.cfg.Session.Core {
		return s.consumeCore(ctx, on, c)
	}
	info, err := s.attach(ctx, on, c)
	if err != nil {
		return err
	}
	s.setBacklog(c, info)
	s.checkBeforeReading(ctx, on, c, info)
	s.consumes(c, true, nil)
	if !s.cfg.Shared {
		if err := s.recoverLost(ctx, on, c, info); err != nil {
			return err
		}
	}
	reading, interrupt := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer interrupt(nil)
	restricted := errors.Is(on.nc.LastError(), nats.ErrPermissionViolation)
	if mayQuery := ownerOf(info) != (owner{}) || c.sub.Consumer != "" || !restricted; mayQuery {
		watcher.Go(func() { s.watchConsumer(reading, on, c, interrupt) })
	}
	return cmp.Or(s.pull(reading, on, c, info), context.Cause(reading))
}

// Two bridges that start together can both claim a consumer, so watchConsumer checks early, and
// then at doubling intervals. While the route is behind, it keeps the first interval, so that
// it notices discarded messages.
const (
	firstConsumerCheck = time.Second
	lastConsumerCheck  = 15 * time.Second
)

// watchConsumer updates the backlog, which no delivery reveals while the window is full. It
// interrupts the route's reading if another bridge claims its consumer, and returns when ctx ends.
func (s *Session) watchConsumer(ctx context.Context, on *connection, c *consumer, interrupt context.CancelCauseFunc) {
	pause, waited := firstConsumerCheck, time.Duration(0)
	for wait.Sleep(ctx, firstConsumerCheck) {
		if waited += firstConsumerCheck; waited < pause && !s.isBehind(c) {
			continue
		}
		pause, waited = min(2*pause, lastConsumerCheck), 0
		switch info, err := on.consumerInfo(ctx, c.stream, c.name); {
		case err != nil:
		case c.sub.Consumer == "" && c.taken(info):
			interrupt(errInUse)
			return
		default:
			s.setBacklog(c, info)
			s.checkWhileReading(ctx, on, c, info)
		}
	}
}

// isBehind reports whether messages may be waiting in the route's stream.
func (s *Session) isBehind(c *consumer) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(c.open) > 0 || c.backlog.messages > 0 || c.deliveries.gap != gap{} || c.skips.count > 0
}

func (s *Session) setBacklog(c *consumer, info *jetstream.ConsumerInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.backlog.observe(info.Delivered.Consumer, info.NumPending, s.cfg.Now)
}

// watchSubject returns a channel that receives the server's rejection of c's next subscription.
func (s *Session) watchSubject(c *consumer, subject string) <-chan error {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.subject, c.rejected, s.lastSubscriber = subject, make(chan error, 1), c
	return c.rejected
}

// reject reports a server error to the consumer's goroutine. The caller must hold Session.mu.
func (c *consumer) reject(err error) {
	select {
	case c.rejected <- err:
	default:
	}
}

func (c *consumer) pass(d *session.Delivery) {
	c.delivering.Lock()
	defer c.delivering.Unlock()
	c.sink(d)
}

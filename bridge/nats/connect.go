package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/document"
)

var (
	errLameDuck    = errors.New("the server is shutting down (lame-duck mode)")
	errEnded       = errors.New("the server ended the connection")
	errStillActive = errors.New("the previous connection is still in use")
)

func (s *Session) clientOptions() []nats.Option {
	options := []nats.Option{
		nats.Name(s.name), nats.Timeout(connectTimeout), nats.SkipHostLookup(), nats.DontRandomize(),
		nats.PingInterval(pingInterval), nats.MaxPingsOutstanding(math.MaxInt32), nats.FlusherTimeout(0), // see silenceTimeout
		nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort(), nats.ReconnectOnFlusherError(),
		nats.ReconnectBufSize(-1), // buffered messages would overtake those lost with the connection
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { s.heard(err) }),
		s.secure,
	}
	if prefix := s.cfg.Session.InboxPrefix; prefix != "" {
		options = append(options, nats.CustomInboxPrefix(prefix))
	}
	return options
}

// secure gives o the current credentials and certificates. On error it leaves o unchanged.
func (s *Session) secure(o *nats.Options) error {
	options, err := s.securityOptions(s.files.Read())
	if err != nil {
		return err
	}
	var next nats.Options
	for _, set := range options {
		if err := set(&next); err != nil {
			return err
		}
	}
	if next.Secure {
		o.Secure, o.TLSConfig = true, next.TLSConfig
	}
	o.User, o.Password, o.Token = next.User, next.Password, next.Token
	o.Nkey, o.UserJWT, o.SignatureCB = next.Nkey, next.UserJWT, next.SignatureCB
	return nil
}

func (s *Session) securityOptions(secrets *clientconn.Secrets) (options []nats.Option, err error) {
	d, credentials := s.cfg.Session, secrets.Credentials
	if strings.HasPrefix(d.URL, "tls:") || strings.HasPrefix(d.URL, "wss:") || d.TLS != (document.TLS{}) {
		options = append(options, nats.Secure(secrets.TLS))
	}
	switch {
	case credentials.File != "":
		if err := checkCredentialsFile(credentials.File); err != nil {
			return nil, fmt.Errorf("credentials: %s needs a user JWT and its NKey seed: %w", credentials.File, err)
		}
		options = append(options, credentialsFile(credentials.File))
	case credentials.NKeySeed != "":
		var public string
		key, err := nkeys.FromSeed([]byte(credentials.NKeySeed))
		if err == nil {
			public, err = key.PublicKey()
		}
		if err != nil || !nkeys.IsValidPublicUserKey(public) {
			return nil, fmt.Errorf("credentials: %s is not a valid NKey user seed, which starts with SU", s.cfg.Secrets.Path(d.Credentials))
		}
		options = append(options, nats.Nkey(public, key.Sign))
	case credentials.Token != "":
		options = append(options, nats.Token(credentials.Token))
	case credentials.Username != "":
		options = append(options, nats.UserInfo(credentials.Username, credentials.Password))
	}
	return options, nil
}

// serverList joins the session's URLs with commas, as nats.Connect expects them.
func serverList(d document.Session) string {
	urls := d.URLs()
	for i, u := range urls {
		if address, query, ok := strings.Cut(u, "?"); ok {
			urls[i] = address + "?" + strings.ReplaceAll(query, ",", "%2C")
		}
	}
	return strings.Join(urls, ",")
}

type dialFunc func(ctx context.Context, address string, timeout time.Duration) (net.Conn, error)

func dialTCP(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	return clientconn.Dialer(timeout).DialContext(ctx, "tcp", address)
}

// client holds the state of one nats.Conn, which spans several connections.
type client struct {
	ctx      context.Context
	servers  string
	dial     dialFunc
	secure   nats.Option
	attempts *clientconn.Attempts // the session's, which outlive the client
	nc       atomic.Pointer[nats.Conn]
	changed  chan struct{} // the library's state may have changed
	lameDuck chan struct{}
	active   atomic.Bool  // a connection's goroutines are running
	short    atomic.Int32 // consecutive short connections

	mu     sync.Mutex
	socket *clientconn.Conn
}

// connection is one connection to a server.
type connection struct {
	nc         *nats.Conn
	js         jetstream.JetStream
	ctx        context.Context // canceled when the session stops using the connection
	broken     context.Context // canceled when the socket is no longer usable
	renewSoon  chan struct{}   // a consumer's ack wait has changed
	unanswered chan struct{}   // requests keep timing out, so the connection must be replaced
	work       sync.WaitGroup  // the connection's goroutines
}

// signal wakes the receiver of c, which has a capacity of one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Dial implements nats.CustomDialer. It fails until the previous connection's goroutines have
// stopped, so that none of them continues unaware on a new socket. It cannot wait for them, because
// the library holds a lock that they need.
func (c *client) Dial(_, address string) (net.Conn, error) {
	if c.active.Load() {
		return nil, errStillActive
	}
	c.closeSocket() // the library leaves it open after a failed handshake
	if err := c.attempts.Wait(c.ctx); err != nil {
		return nil, err
	}
	defer c.attempts.Done()
	// The library has no callback for some secrets, but reads its options for each handshake, under
	// the lock that it holds now. A new client would forget the cluster's advertised addresses.
	if nc := c.nc.Load(); nc != nil {
		if err := c.secure(&nc.Opts); err != nil {
			return nil, err
		}
	}
	timeout := connectTimeout
	if !strings.Contains(c.servers, address) {
		timeout = nats.DefaultTimeout // an advertised address may be unreachable from here
	}
	socket, err := c.dial(c.ctx, address, timeout)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.ctx.Err(); err != nil {
		_ = socket.Close()
		return nil, err
	}
	c.socket = &clientconn.Conn{Conn: socket}
	return c.socket, nil
}

func (c *client) closeSocket() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.socket != nil {
		_ = c.socket.Close()
	}
}

// handlers returns the options that connect the library's reconnect logic to c.
func (s *Session) handlers(c *client) []nats.Option {
	changed := func(*nats.Conn) { signal(c.changed) }
	failed := func(_ *nats.Conn, err error) {
		if err != nil && !errors.Is(err, errStillActive) && c.ctx.Err() == nil {
			s.note(err)
		}
		signal(c.changed)
	}
	return []nats.Option{
		nats.SetCustomDialer(c), nats.ClosedHandler(changed), nats.ReconnectHandler(changed),
		nats.DisconnectErrHandler(failed), nats.ReconnectErrHandler(failed),
		nats.LameDuckModeHandler(func(nc *nats.Conn) {
			if len(nc.Servers()) > 1 {
				signal(c.lameDuck)
			}
		}),
		nats.CustomReconnectDelay(func(round int) time.Duration {
			if nc := c.nc.Load(); nc != nil {
				failed(nc, nc.LastError()) // no callback reports a failed handshake
			}
			return s.cfg.Backoff.Delay(round + int(c.short.Load()))
		}),
	}
}

// runClient connects and transfers messages until ctx ends or the library gives up, as it does
// after a protocol error. It returns how long the client lasted.
func (s *Session) runClient(ctx context.Context) (held time.Duration, err error) {
	c := &client{
		ctx: ctx, dial: s.dial, secure: s.secure, attempts: &s.attempts, servers: serverList(s.cfg.Session),
		changed: make(chan struct{}, 1), lameDuck: make(chan struct{}, 1),
	}
	// Closing the socket interrupts a handshake, or a write to a server that has stopped reading.
	defer context.AfterFunc(ctx, func() {
		if !c.active.Load() {
			c.closeSocket()
		}
		time.AfterFunc(lastWords, c.closeSocket)
	})()
	nc, err := nats.Connect(c.servers, slices.Concat(s.clientOptions(), s.handlers(c))...)
	if err != nil {
		return 0, err
	}
	defer nc.Close()
	c.nc.Store(nc)
	js, err := newJetStream(nc, s.cfg.Session.Domain)
	if err != nil {
		return 0, err
	}
	began := s.cfg.Now()
	for ctx.Err() == nil && !nc.IsClosed() {
		if !nc.IsConnected() {
			select {
			case <-c.changed:
			case <-ctx.Done():
			}
			continue
		}
		if err := s.serve(c, js); ctx.Err() == nil {
			s.cfg.Log.Warn("session is reconnecting", "session", s.cfg.Session.ID, "error", err)
		}
	}
	return s.cfg.Now().Sub(began), cmp.Or(nc.LastError(), errEnded)
}

func newJetStream(nc *nats.Conn, domain string) (jetstream.JetStream, error) {
	timeout := jetstream.WithDefaultTimeout(callTimeout)
	if domain != "" {
		return jetstream.NewWithDomain(nc, domain, timeout)
	}
	return jetstream.New(nc, timeout)
}

// serve transfers messages over the current connection and returns why it stopped.
func (s *Session) serve(c *client, js jetstream.JetStream) error {
	c.active.Store(true)
	defer c.active.Store(false)
	running, stop := context.WithCancel(c.ctx)
	defer stop()
	broken, markBroken := context.WithCancel(context.Background())
	nc, began := js.Conn(), s.cfg.Now()
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer markBroken()
	watcher.Go(func() {
		defer markBroken()
		for broken.Err() == nil && nc.IsConnected() {
			select {
			case <-c.changed:
			case <-broken.Done():
			}
		}
	})
	c.mu.Lock()
	socket := c.socket
	c.mu.Unlock()
	watcher.Go(func() { s.watchSilence(broken, socket) })
	on := &connection{nc: nc, js: js, ctx: running, broken: broken, renewSoon: make(chan struct{}, 1), unanswered: make(chan struct{}, 1)}
	s.begins(on)
	if s.cfg.Session.Core {
		on.work.Go(func() { s.publishCore(on) })
	} else {
		on.work.Go(func() { s.publish(on) })
		on.work.Go(func() { s.acknowledge(running, nc) })
		on.work.Go(func() { s.renew(on) })
	}
	var cause error
	select {
	case <-c.lameDuck:
		cause = errLameDuck
	case <-on.unanswered:
		cause = errUnanswered
	case <-c.ctx.Done():
		cause = c.ctx.Err()
	case <-broken.Done():
		cause = errEnded
		c.short.Add(1)
	}
	if s.cfg.Backoff.Held(s.cfg.Now().Sub(began)) {
		c.short.Store(0)
	}
	defer time.AfterFunc(lastWords, func() { markBroken(); c.closeSocket() }).Stop()
	s.mu.Lock()
	s.conn = nil // prevent new consumers from starting
	s.mu.Unlock()
	s.becomes(bridge.Connecting, nil)
	stop()
	on.work.Wait()
	if broken.Err() == nil {
		// An unshared session leaves its messages for its successor to request in order.
		s.flushAcks(on, c.ctx.Err() != nil && s.cfg.Shared)
	}
	if errors.Is(cause, errLameDuck) || errors.Is(cause, errUnanswered) {
		c.active.Store(false)
		_ = nc.ForceReconnect() // fails only if the client is closed, which runClient notices
	}
	return cause
}

// subscribe calls handler for each message on subject. closed is closed after the last call. finish
// ends the subscription and waits until handler has received the messages that were already sent.
func (on *connection) subscribe(subject, queue string, handler nats.MsgHandler) (closed <-chan struct{}, finish func(), err error) {
	sub, err := on.nc.QueueSubscribe(subject, queue, handler)
	if err != nil {
		return nil, nil, err
	}
	done := make(chan struct{})
	sub.SetClosedHandler(func(string) { close(done) })
	// Sinks do not block, and routes limit and count what they queue. This call also detects a
	// subscription that was closed before the handler was installed.
	if err := sub.SetPendingLimits(-1, -1); err != nil {
		return nil, nil, err
	}
	return done, func() {
		// Errors mean that the client is closed, which also ends the subscription.
		if on.broken.Err() == nil {
			_ = sub.Drain()
		}
		select {
		case <-done:
		case <-on.broken.Done():
			_ = on.nc.Barrier(func() { _ = sub.Unsubscribe() })
			<-done
		}
	}, nil
}

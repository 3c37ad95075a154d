package webhook

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
)

// listener is a session that accepts POSTed messages and serves an event stream.
type listener struct {
	cfg    session.Config
	files  *clientconn.SecretFiles
	tls    *tls.Config
	slots  chan struct{}
	events *events

	mu     sync.Mutex
	state  bridge.SessionState
	since  time.Time
	err    string
	binds  uint64
	addr   net.Addr
	routes map[string]*taker
	closed bool
}

// taker is one route's subscription to the listener.
type taker struct {
	sub        session.Subscription
	delivering sync.Mutex
	sink       session.Sink // nil after Unsubscribe
}

func newListener(cfg session.Config, files *clientconn.SecretFiles) *listener {
	l := &listener{
		cfg: cfg, files: files, slots: make(chan struct{}, maxRequests), events: newEvents(), state: bridge.Connecting, since: cfg.Now(),
		routes: map[string]*taker{},
	}
	if cfg.Session.TLS != (document.TLS{}) {
		l.tls = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			config := files.Recent().TLS.Clone()
			config.NextProtos = []string{"h2", "http/1.1"}
			return config, nil
		}}
	}
	return l
}

// Run implements session.Session.
func (l *listener) Run(ctx context.Context) {
	for attempt := 1; ctx.Err() == nil; attempt++ {
		err := l.serve(ctx)
		if ctx.Err() != nil {
			break
		}
		l.note(bridge.Connecting, err)
		l.cfg.Log.Warn("session cannot listen; retrying", "session", l.cfg.Session.ID, "error", err)
		l.cfg.Backoff.Wait(ctx, attempt)
	}
	l.note(bridge.Stopping, nil)
}

func (l *listener) note(state bridge.SessionState, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state != state {
		l.state, l.since = state, l.cfg.Now()
	}
	if l.err = ""; err != nil {
		l.err = err.Error()
	}
}

// serve runs the HTTP server until ctx ends. Pending POSTs then receive 503, so that clients retry.
func (l *listener) serve(ctx context.Context) error {
	var config net.ListenConfig
	on, err := config.Listen(ctx, localhost.Network(l.cfg.Session.Listen), l.cfg.Session.Listen)
	if err != nil {
		return err
	}
	if l.tls != nil {
		on = tls.NewListener(on, l.tls)
	}
	l.mu.Lock()
	l.addr = on.Addr()
	l.binds++
	l.mu.Unlock()
	l.note(bridge.Connected, nil)
	l.cfg.Log.Info("session is listening", "session", l.cfg.Session.ID, "address", on.Addr().String())
	requests, cancel := context.WithCancel(ctx)
	defer cancel()
	server := &http.Server{
		Handler: l, ReadHeaderTimeout: headerTimeout, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		BaseContext: func(net.Listener) context.Context { return requests },
	}
	stopped := make(chan struct{})
	leave := context.AfterFunc(ctx, func() {
		defer close(stopped)
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		if server.Shutdown(limited) != nil {
			_ = server.Close()
		}
	})
	err = server.Serve(on)
	if !leave() {
		<-stopped
	}
	return err
}

// ServeHTTP accepts a message (POST) or streams events (GET).
func (l *listener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	credentials := l.files.Recent().Credentials
	if !allowed(r, credentials) {
		w.Header().Set("WWW-Authenticate", map[bool]string{true: "Bearer", false: `Basic realm="bridge"`}[credentials.Token != ""])
		http.Error(w, "missing or invalid credentials", http.StatusUnauthorized)
		return
	}
	switch r.Method {
	case http.MethodPost:
		l.post(w, r)
	case http.MethodGet:
		l.events.serve(w, r)
	default:
		w.Header().Set("Allow", "GET, POST")
		http.Error(w, "POST a message to its topic's path, or GET /?topic=FILTER to watch", http.StatusMethodNotAllowed)
	}
}

// allowed checks the request's credentials using constant-time comparisons.
func allowed(r *http.Request, c session.Credentials) bool {
	same := func(a, b string) bool {
		x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
		return subtle.ConstantTimeCompare(x[:], y[:]) == 1
	}
	switch {
	case c.IsZero():
		return true
	case c.Token != "":
		token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		return ok && same(token, c.Token)
	default:
		user, password, ok := r.BasicAuth()
		return same(user, c.Username) && same(password, c.Password) && ok
	}
}

// post accepts one message and waits until it is settled.
func (l *listener) post(w http.ResponseWriter, r *http.Request) {
	again := func(why string) {
		w.Header().Set("Retry-After", retryAfter)
		http.Error(w, why, http.StatusServiceUnavailable)
	}
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	default:
		again(fmt.Sprintf("too many messages in flight (limit %d)", maxRequests))
		return
	}
	topic := strings.TrimPrefix(r.URL.Path, "/")
	properties, fault := properties(topic, r.Header)
	if fault != "" {
		http.Error(w, fault, http.StatusBadRequest)
		return
	}
	takers := l.takers(topic)
	if len(takers) == 0 {
		http.Error(w, "no route matches this topic", http.StatusNotFound)
		return
	}
	body, err := io.ReadAll(&upload{
		body: http.MaxBytesReader(w, r.Body, session.MaxMessageBytes), control: http.NewResponseController(w), began: time.Now(),
	})
	if large := (*http.MaxBytesError)(nil); errors.As(err, &large) {
		http.Error(w, fmt.Sprintf("the message exceeds the limit of %d bytes", large.Limit), http.StatusRequestEntityTooLarge)
		return
	} else if err != nil {
		http.Error(w, "could not read the request body", http.StatusBadRequest)
		return
	}
	m := session.Message{Topic: topic, Payload: body, QoS: 1, ContentType: r.Header.Get("Content-Type"), Properties: properties}
	m.ID = r.Header.Get("Idempotency-Key")
	done := make(chan struct{})
	var once sync.Mutex
	left := len(takers)
	var dropped []string
	for _, t := range takers {
		var d *session.Delivery
		d = session.NewDelivery(m, func() {
			once.Lock()
			defer once.Unlock()
			if why := d.Dropped(); why != "" {
				dropped = append(dropped, why)
			}
			if left--; left == 0 {
				close(done)
			}
		})
		t.deliver(d)
	}
	limited, cancel := context.WithTimeout(r.Context(), answerTimeout)
	defer cancel()
	select {
	case <-done:
		if len(dropped) > 0 {
			http.Error(w, strings.Join(dropped, "\n"), http.StatusUnprocessableEntity)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	case <-limited.Done():
		again("delivery of the message is not confirmed yet: send it again")
	}
}

// upload reads a request's body, and extends its deadline by the allowance for the bytes that arrive.
type upload struct {
	body    io.Reader
	control *http.ResponseController
	began   time.Time
	bytes   int
}

func (u *upload) Read(p []byte) (int, error) {
	_ = u.control.SetReadDeadline(u.began.Add(requestTimeout + clientconn.Allowance(u.bytes)))
	n, err := u.body.Read(p)
	u.bytes += n
	return n, err
}

// properties converts request headers to message properties. It returns a fault for a topic or
// header that a broker may treat as malformed, so that HTTP clients cannot get the bridge
// disconnected.
func properties(topic string, header http.Header) (all []session.Property, fault string) {
	if fault := session.StrictTextFault(topic); fault != "" {
		return nil, "invalid topic in the request path: " + fault
	}
	if fault := session.StrictTextFault(header.Get("Content-Type")); fault != "" {
		return nil, "invalid header Content-Type: " + fault
	}
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if !forwarded(name) {
			continue
		}
		for _, value := range header[name] {
			if fault := session.StrictTextFault(value); fault != "" {
				return nil, fmt.Sprintf("invalid header %s: %s", name, fault)
			}
			all = append(all, session.Property{Name: strings.ToLower(name), Value: value})
		}
	}
	return all, ""
}

// forwarded reports whether a header becomes a message property. Headers that describe the HTTP
// request or connection do not.
func forwarded(name string) bool {
	switch name {
	case "Accept", "Accept-Encoding", "Accept-Language", "User-Agent", "Origin", "Referer", "Via", "Forwarded", "Idempotency-Key":
		return false
	}
	return carried(name) && !strings.HasPrefix(name, "Sec-") && !strings.HasPrefix(name, "X-Forwarded-")
}

func (l *listener) takers(topic string) []*taker {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []*taker
	for _, id := range slices.Sorted(maps.Keys(l.routes)) {
		if _, ok := l.routes[id].sub.Filter.Match(topic); ok {
			all = append(all, l.routes[id])
		}
	}
	return all
}

func (t *taker) deliver(d *session.Delivery) {
	t.delivering.Lock()
	defer t.delivering.Unlock()
	if t.sink != nil { // otherwise the request times out with 503
		t.sink(d)
	}
}

// Subscribe implements session.Session.
func (l *listener) Subscribe(route string, sub session.Subscription, sink session.Sink) {
	l.mu.Lock()
	have := l.routes[route]
	if have == nil || have.sub.Filter.String() != sub.Filter.String() {
		l.routes[route] = &taker{sub: sub, sink: sink}
		l.mu.Unlock()
		return
	}
	l.mu.Unlock()
	have.delivering.Lock()
	defer have.delivering.Unlock()
	have.sink = sink
}

// Unsubscribe implements session.Session.
func (l *listener) Unsubscribe(_ context.Context, route string) {
	l.mu.Lock()
	have := l.routes[route]
	delete(l.routes, route)
	l.mu.Unlock()
	if have == nil {
		return
	}
	have.delivering.Lock()
	defer have.delivering.Unlock()
	have.sink = nil
}

// Send implements session.Session.
func (l *listener) Send(o *session.Outgoing) {
	l.mu.Lock()
	closed := l.closed
	l.mu.Unlock()
	if closed {
		o.Done(session.ErrStopped)
		return
	}
	l.events.add(&o.Message)
	o.Done(nil)
}

// Close implements session.Session.
func (l *listener) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
}

// Ordered implements session.Session.
func (*listener) Ordered() bool { return true }

// Status implements session.Session.
func (l *listener) Status() bridge.SessionStatus {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := bridge.SessionStatus{
		ID: l.cfg.Session.ID, Kind: document.HTTP, State: l.state, Since: l.since, LastError: l.err, Connects: l.binds,
		Converged: l.state == bridge.Connected, Subscriptions: []bridge.SubscriptionStatus{},
	}
	for _, id := range slices.Sorted(maps.Keys(l.routes)) {
		s.Subscriptions = append(s.Subscriptions, bridge.SubscriptionStatus{Filter: l.routes[id].sub.Filter.String(), Asked: 1, Granted: 1})
	}
	if !s.Converged {
		s.Detail = "not listening"
		if l.err != "" {
			s.Detail += ": " + l.err
		}
	}
	return s
}

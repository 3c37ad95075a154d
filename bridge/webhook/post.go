package webhook

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// New creates a session and loads its credentials and certificates. It does not connect or listen.
func New(cfg session.Config) (session.Session, error) {
	files, err := clientconn.OpenSecrets(cfg)
	if err != nil {
		return nil, err
	}
	if cfg.Session.Listen != "" {
		return newListener(cfg, files), nil
	}
	u, err := url.Parse(cfg.Session.URL)
	if err != nil {
		return nil, fmt.Errorf("session %s: invalid URL", cfg.Session.ID)
	}
	return &poster{cfg: cfg, url: u, files: files, since: cfg.Now(), wake: make(chan struct{}, 1)}, nil
}

// poster sends messages to a URL.
type poster struct {
	cfg   session.Config
	url   *url.URL
	files *clientconn.SecretFiles

	connecting sync.Mutex // guards the next two fields
	secrets    *clientconn.Secrets
	client     *http.Client // for secrets

	mu      sync.Mutex
	queue   []*posting // excludes messages in flight
	wake    chan struct{}
	running bool
	closed  bool
	since   time.Time
	err     string // the last attempt's retryable error, if any
}

// posting is an outgoing message and its idempotency key.
type posting struct {
	*session.Outgoing
	key string
}

// current returns the session's credentials, and a client that has its current certificates.
func (p *poster) current() (*http.Client, session.Credentials) {
	p.connecting.Lock()
	defer p.connecting.Unlock()
	if secrets := p.files.Recent(); secrets != p.secrets {
		if p.client != nil {
			p.client.CloseIdleConnections()
		}
		p.secrets, p.client = secrets, newClient(secrets.TLS)
	}
	return p.client, p.secrets.Credentials
}

func newClient(config *tls.Config) *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig, transport.MaxIdleConnsPerHost, transport.MaxConnsPerHost = config, maxRequests, maxRequests
	transport.DialContext = clientconn.Dialer(requestTimeout).DialContext
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
}

// Run implements session.Session.
func (p *poster) Run(ctx context.Context) {
	var work sync.WaitGroup
	slots := make(chan struct{}, maxRequests)
	p.set(true)
	for ctx.Err() == nil {
		p.mu.Lock()
		var next *posting
		if len(p.queue) > 0 {
			next = p.queue[0]
			p.queue = p.queue[1:]
		}
		p.mu.Unlock()
		if next == nil {
			select {
			case <-p.wake:
			case <-ctx.Done():
			}
			continue
		}
		select {
		case slots <- struct{}{}:
			work.Go(func() {
				defer func() { <-slots }()
				p.deliver(ctx, next)
			})
		case <-ctx.Done():
			p.back(next)
		}
	}
	work.Wait()
	client, _ := p.current()
	client.CloseIdleConnections()
	p.set(false)
}

func (p *poster) set(running bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running, p.since = running, p.cfg.Now()
}

// back requeues a message for the next Run.
func (p *poster) back(o *posting) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = append([]*posting{o}, p.queue...)
}

// Send implements session.Session.
func (p *poster) Send(o *session.Outgoing) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		o.Done(session.ErrStopped)
		return
	}
	key := o.ID
	if key == "" {
		key = rand.Text()
	}
	p.queue = append(p.queue, &posting{Outgoing: o, key: key})
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// deliver POSTs a message until it is confirmed, permanently rejected or withdrawn, or ctx ends.
func (p *poster) deliver(ctx context.Context, o *posting) {
	for attempt := 1; ; attempt++ {
		var retryAfter time.Duration
		err := session.ErrStopped
		if !o.IsWithdrawn() {
			retryAfter, err = p.post(ctx, o)
		}
		if finished, result := p.conclude(o, err); finished {
			o.Done(result)
			return
		}
		o.Retried()
		if !wait.Sleep(ctx, max(retryAfter, p.cfg.Backoff.Delay(attempt))) {
			p.back(o)
			return
		}
	}
}

// post makes one attempt. The error is a *session.Refusal if the message cannot be sent; retryAfter is
// what the server asks for.
func (p *poster) post(ctx context.Context, o *posting) (retryAfter time.Duration, err error) {
	if o.Expired(p.cfg.Now) {
		return 0, session.ErrExpired
	}
	if fault := unspeakable(&o.Message); fault != "" {
		return 0, &session.Refusal{Reason: fault}
	}
	u := *p.url
	u.Path = strings.TrimSuffix(u.Path, "/") + "/" + o.Topic
	u.RawPath = ""
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+clientconn.Allowance(len(o.Payload)))
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(o.Payload))
	if err != nil {
		return 0, &session.Refusal{Reason: "cannot build the HTTP request: " + err.Error()}
	}
	for _, property := range o.Properties {
		if name := property.Name; carried(name) {
			request.Header.Add(name, property.Value)
		}
	}
	request.Header.Set("Content-Type", contentType(&o.Message))
	request.Header.Set("Idempotency-Key", o.key)
	client, credentials := p.current()
	switch {
	case credentials.Token != "":
		request.Header.Set("Authorization", "Bearer "+credentials.Token)
	case credentials.Username != "":
		request.SetBasicAuth(credentials.Username, credentials.Password)
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 4<<10)) // reading the body allows connection reuse
	switch code := response.StatusCode; {
	case code >= 200 && code < 300:
		return 0, nil
	case code == http.StatusRequestTimeout, code == http.StatusTooEarly, code == http.StatusTooManyRequests, code >= 500:
		if seconds, err := strconv.Atoi(response.Header.Get("Retry-After")); err == nil && seconds > 0 {
			retryAfter = min(time.Duration(seconds)*time.Second, maxRetryAfter)
		}
		return retryAfter, fmt.Errorf("the server returned %s", response.Status)
	}
	reason := "the server returned " + response.Status
	if line, _, _ := strings.Cut(strings.TrimSpace(string(text)), "\n"); line != "" && utf8.ValidString(line) {
		reason += ": " + line[:min(len(line), 200)]
	}
	return 0, &rejection{response.StatusCode, strings.ToValidUTF8(reason, "")}
}

// carried reports whether name is a valid header name that neither HTTP nor the session reserves.
func carried(name string) bool {
	if !httpguts.ValidHeaderFieldName(name) {
		return false
	}
	switch http.CanonicalHeaderKey(name) {
	case "Host", "Content-Length", "Content-Type", "Transfer-Encoding", "Connection", "Keep-Alive", "Upgrade", "Te", "Trailer", "Expect",
		"Authorization", "Proxy-Authorization", "Cookie", "Idempotency-Key":
		return false
	}
	return true
}

// unspeakable returns why m cannot be sent over HTTP, or "" if it can. Headers cannot contain line
// breaks or control characters, and the topic must not escape the base URL.
func unspeakable(m *session.Message) string {
	for level := range strings.SplitSeq(m.Topic, "/") {
		if level == "." || level == ".." {
			return fmt.Sprintf("cannot send the topic as a URL path: the level %q is a relative path segment", level)
		}
	}
	if fault := session.TextFault(m.Topic); fault != "" {
		return "cannot send the topic as a URL path: " + fault
	}
	if !httpguts.ValidHeaderFieldValue(m.ContentType) {
		return "cannot send the content type as an HTTP header: it has control characters"
	}
	for _, p := range m.Properties {
		if carried(p.Name) && !httpguts.ValidHeaderFieldValue(p.Value) {
			return fmt.Sprintf("cannot send the property %s as an HTTP header: its value has control characters", p.Name)
		}
	}
	return ""
}

func contentType(m *session.Message) string {
	switch {
	case m.ContentType != "":
		return m.ContentType
	case m.Text:
		return "text/plain; charset=utf-8"
	}
	return "application/octet-stream"
}

// Close implements session.Session.
func (p *poster) Close() {
	p.mu.Lock()
	p.closed = true
	left := p.queue
	p.queue = nil
	p.mu.Unlock()
	for _, o := range left {
		o.Done(session.ErrStopped)
	}
}

// Ordered implements session.Session.
func (*poster) Ordered() bool { return false }

// Subscribe implements session.Session. It does nothing, because a poster cannot be a route's
// source.
func (*poster) Subscribe(string, session.Subscription, session.Sink) {}

// Unsubscribe implements session.Session.
func (*poster) Unsubscribe(context.Context, string) {}

// Status implements session.Session. There is no connection to wait for: it counts as connected
// unless the last attempt failed.
func (p *poster) Status() bridge.SessionStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := bridge.SessionStatus{
		ID: p.cfg.Session.ID, Kind: document.HTTP, State: bridge.Connected, Since: p.since, LastError: p.err, Converged: true,
		Subscriptions: []bridge.SubscriptionStatus{},
	}
	switch {
	case !p.running:
		s.State, s.Converged, s.Detail = bridge.Connecting, false, "not running"
	case p.err != "":
		s.State, s.Converged, s.Detail = bridge.Connecting, false, p.err
	}
	return s
}

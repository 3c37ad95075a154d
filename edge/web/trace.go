package web

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/function"
	"github.com/guardyn-edge/guardyn/edge/http/originclient"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/zone"
)

// Trace records how the node handled one request. It has a server span with a child for each origin
// attempt or function call. Names follow the OpenTelemetry HTTP semantic conventions where
// possible.
type Trace struct {
	ID [16]byte
	// State is the caller's tracestate, empty for none.
	State string
	Spans []Span // server span first; at most maxSpans
}

// SpanKind distinguishes incoming requests, outgoing requests and internal work.
type SpanKind uint8

// Span kinds.
const (
	SpanServer SpanKind = iota
	SpanClient
	SpanInternal
)

// Span is one part of a Trace.
type Span struct {
	ID, Parent [8]byte // Parent is zero for a root; the server span's parent is the caller
	Kind       SpanKind
	Name       string
	Start, End time.Time
	Failed     bool
	Error      string // failure description, if any
	Attributes []slog.Attr
	Events     []SpanEvent
}

// SpanEvent is a timestamped event within a Span.
type SpanEvent struct {
	Name       string
	At         time.Time
	Attributes []slog.Attr
}

// Trace size limits. Excess items are dropped.
const (
	maxSpans      = 16
	maxAttributes = 64
	maxEvents     = 32
)

// requestTrace is a trace under construction. It is nil for untraced requests, so callers check it
// before building attributes.
type requestTrace struct {
	Trace
	flags byte
	rules []string // matched rules
	open  bool     // the last child span has not ended
	told  bool     // passed to Config.Trace
}

// follow reads the incoming trace context and decides whether to trace the request. It continues
// any caller's trace ID but honours the sampled flag only from trusted proxies. Other requests are
// sampled randomly at the zone's rate. Using their flag or ID would let any client force its
// requests to be exported.
func (x *exchange) follow(trustedPeer bool, start time.Time) {
	from, continued := readTraceContext(x.r.Header)
	if x.server.config.Trace == nil {
		return
	}
	if continued && trustedPeer {
		if from.flags&flagSampled == 0 {
			return
		}
	} else if !picked(x.zone.Config.Settings.TraceSampling, zone.DefaultTraceSampling) {
		return
	}
	x.trace = newRequestTrace(x, from, continued, start)
}

// picked returns true with probability *share, or with the default probability if share is nil.
func picked(share *zone.Percent, otherwise zone.Percent) bool {
	if share != nil {
		otherwise = *share
	}
	return otherwise > 0 && rand.IntN(100_00) < int(otherwise)
}

func newRequestTrace(x *exchange, from traceContext, continued bool, start time.Time) *requestTrace {
	t := &requestTrace{flags: flagSampled}
	t.Spans = make([]Span, 1, 2)
	server := &t.Spans[0]
	if continued {
		t.ID, server.Parent = from.trace, from.parent
		t.flags |= from.flags & flagRandom
		t.State = strings.Join(x.r.Header[tracestateField], ",")
	} else {
		t.flags |= flagRandom
		for t.ID == [16]byte{} {
			binary.NativeEndian.PutUint64(t.ID[:8], rand.Uint64())
			binary.NativeEndian.PutUint64(t.ID[8:], rand.Uint64())
		}
	}
	server.ID, server.Kind, server.Start = newSpanID(), SpanServer, start
	name, attributes := describeMethod(x.r.Method, make([]slog.Attr, 0, 20))
	server.Name = name
	server.Attributes = append(attributes,
		slog.String("url.scheme", x.scheme),
		slog.String("server.address", x.rule.Host),
		slog.String("url.path", x.rule.Path), // omit the query, which often contains secrets
		slog.String("client.address", x.rule.Client.String()),
		slog.String("network.protocol.version", x.rule.Version),
		slog.String("guardyn.zone", x.rule.Zone),
		slog.Uint64("guardyn.version", x.view.Version()),
		slog.Uint64("guardyn.generation", x.view.Generation()),
	)
	if x.r.TLS != nil {
		server.Attributes = append(server.Attributes,
			slog.String("tls.protocol.version", strings.TrimPrefix(tls.VersionName(x.r.TLS.Version), "TLS ")))
	}
	return t
}

func newSpanID() (id [8]byte) {
	for id == [8]byte{} {
		binary.NativeEndian.PutUint64(id[:], rand.Uint64())
	}
	return id
}

// describeMethod returns the span name and appends the method attributes. Unknown methods share one
// name to limit cardinality.
func describeMethod(method string, attributes []slog.Attr) (string, []slog.Attr) {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodOptions, http.MethodPatch:
		return method, append(attributes, slog.String("http.request.method", method))
	}
	return "HTTP", append(attributes, slog.String("http.request.method", "_OTHER"), slog.String("http.request.method_original", method))
}

// attribute adds attributes to the open child span, or else to the server span.
func (t *requestTrace) attribute(a ...slog.Attr) {
	s := t.current()
	s.Attributes = append(s.Attributes, a[:min(len(a), maxAttributes-len(s.Attributes))]...)
}

// event adds an event to the current span.
func (t *requestTrace) event(at time.Time, name string, a ...slog.Attr) {
	if s := t.current(); len(s.Events) < maxEvents {
		s.Events = append(s.Events, SpanEvent{Name: name, At: at, Attributes: a})
	}
}

func (t *requestTrace) current() *Span {
	if t.open {
		return &t.Spans[len(t.Spans)-1]
	}
	return &t.Spans[0]
}

// matched records a matched rule.
func (t *requestTrace) matched(rule *rules.Rule) {
	if len(t.rules) < maxLogged {
		t.rules = append(t.rules, ruleLabel(rule))
	}
}

// try starts a span for an origin attempt and sets it as the parent in the outgoing traceparent.
func (x *exchange) try() {
	t := x.trace
	if t == nil {
		return
	}
	now := x.server.config.Now()
	t.endTry(now)
	if len(t.Spans) == maxSpans {
		return
	}
	s := Span{ID: newSpanID(), Parent: t.Spans[0].ID, Kind: SpanClient, Start: now}
	s.Name, s.Attributes = describeMethod(x.r.Method, make([]slog.Attr, 0, 12))
	s.Attributes = append(describeTarget(x.target, s.Attributes),
		slog.String("url.full", x.target.URLScheme()+"://"+x.target.HostHeader+x.rule.Path))
	if n := len(t.Spans) - 1; n > 0 {
		s.Attributes = append(s.Attributes, slog.Int("http.request.resend_count", n))
	}
	t.Spans = append(t.Spans, s)
	t.open = true
	x.r.Header[traceparentField] = []string{traceContext{t.ID, s.ID, t.flags}.String()}
}

// called starts a span for a function call. Like an origin attempt, it is ended by endTry.
func (x *exchange) called() {
	if t := x.trace; t != nil && len(t.Spans) < maxSpans {
		t.Spans = append(t.Spans, Span{
			ID: newSpanID(), Parent: t.Spans[0].ID, Kind: SpanInternal, Name: "function " + x.function.Name(), Start: x.server.config.Now(),
		})
		t.open = true
	}
}

// returned ends the function span, recording its resource usage and any error.
func (x *exchange) returned(used function.Usage, err error) {
	t := x.trace
	if t == nil || !t.open {
		return
	}
	t.attribute(slog.Int64("guardyn.function.memory", used.Memory), slog.Int("guardyn.function.output", used.Output))
	var failed *function.Error
	if left := errors.As(err, &failed) && failed.Kind == function.Left; err != nil && !left {
		x.tryFailed(err)
		return
	}
	t.endTry(x.server.config.Now())
}

// describeTarget appends the span attributes that identify t.
func describeTarget(t *originclient.Target, attributes []slog.Attr) []slog.Attr {
	if path, isSocket := filename.Socket(t.Address()); isSocket {
		attributes = append(attributes, slog.String("server.address", path))
	} else if host, port, err := net.SplitHostPort(t.Address()); err == nil {
		attributes = append(attributes, slog.String("server.address", host))
		if n, err := strconv.Atoi(port); err == nil {
			attributes = append(attributes, slog.Int("server.port", n))
		}
	}
	if t.Origin != nil {
		attributes = append(attributes, slog.String("guardyn.pool", t.Origin.Pool), slog.String("guardyn.origin", t.Origin.Name))
	}
	return attributes
}

// Connected implements originclient.Hooks. It records the connection used by the current attempt.
func (x *exchange) Connected(remote net.Addr, version string, reused bool) {
	if x.trace == nil {
		return
	}
	x.trace.event(x.server.config.Now(), "guardyn.connected", slog.Bool("guardyn.connection.reused", reused))
	x.trace.attribute(slog.String("network.protocol.version", version))
	if a, ok := remote.(*net.TCPAddr); ok {
		x.trace.attribute(slog.String("network.peer.address", a.IP.String()), slog.Int("network.peer.port", a.Port))
	}
}

// tryAnswered records the response status. By OpenTelemetry convention, 400 and above fail a client
// span.
func (x *exchange) tryAnswered(status int, at time.Time) {
	if x.trace == nil || !x.trace.open {
		return
	}
	x.trace.event(at, "guardyn.first_byte")
	x.trace.attribute(slog.Int("http.response.status_code", status))
	if status >= 400 {
		x.trace.attribute(slog.String("error.type", strconv.Itoa(status)))
		x.trace.current().Failed = true
	}
}

// tryFailed ends the current attempt, if any, with err.
func (x *exchange) tryFailed(err error) {
	t := x.trace
	if t == nil || !t.open {
		return
	}
	kind := "_OTHER"
	var refused *net.OpError
	var call *function.Error
	switch {
	case errors.As(err, &call):
		kind = call.Kind.String()
	case originclient.IsTimeout(err):
		kind = "timeout"
	case errors.Is(err, errBrokenOff):
		kind = "broken_off"
	case errors.As(err, &refused) && refused.Op == "dial":
		kind = "connect"
	}
	t.attribute(slog.String("error.type", kind))
	s := t.current()
	s.Failed, s.Error = true, err.Error()
	t.endTry(x.server.config.Now())
}

func (t *requestTrace) endTry(now time.Time) {
	if t.open {
		t.current().End = now
		t.open = false
	}
}

// endTrace ends all open spans and emits the trace once. A client disconnection is not an error.
func (x *exchange) endTrace(end time.Time) {
	t := x.trace
	if t == nil || t.told {
		return
	}
	t.told = true
	t.endTry(end)
	if len(t.rules) > 0 {
		t.attribute(slog.Any("guardyn.rules", t.rules))
	}
	if x.cache.Outcome() != "" {
		t.attribute(slog.String("guardyn.cache", x.cache.Outcome()))
	}
	if tg := x.target; tg != nil && tg.Origin != nil {
		t.attribute(slog.String("guardyn.pool", tg.Origin.Pool), slog.String("guardyn.origin", tg.Origin.Name))
	}
	server := &t.Spans[0]
	server.End = end
	switch status := x.w.status; {
	case status == statusClientGone || status == 0:
		t.attribute(slog.Bool("guardyn.client_left", true))
	default:
		t.attribute(slog.Int("http.response.status_code", status), slog.Int64("http.response.body.size", x.w.bytes))
		if status >= 500 {
			t.attribute(slog.String("error.type", strconv.Itoa(status)))
			server.Failed = true
		}
		if errors.Is(x.originErr, errBrokenOff) && status < 500 {
			t.attribute(slog.String("error.type", "broken_off"))
			server.Failed = true
		}
	}
	x.server.config.Trace(&t.Trace)
}

package telemetry

import (
	"context"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
)

// Request holds this process's spans for one request.
type Request struct {
	Trace [16]byte
	// State is the incoming tracestate header (W3C Trace Context §3.3), if any.
	State string
	// Spans are queued together or dropped together. The first span's parent is the remote caller,
	// or zero for a new trace.
	Spans []RequestSpan
}

// Kind is a span kind: an incoming request, an outgoing request or internal work.
type Kind uint8

// Span kinds.
const (
	Server Kind = iota
	Client
	Internal
)

// RequestSpan is a completed span within a request.
type RequestSpan struct {
	Span
	ID, Parent [8]byte
	Kind       Kind
	// Error marks the span as failed. Span.Failed optionally gives the reason.
	Error  bool
	Events []Event
}

// Event is a timestamped annotation on a RequestSpan.
type Event struct {
	Name       string
	At         time.Time
	Attributes []slog.Attr
}

// Request queues a request's spans without blocking. If they do not all fit, they are all dropped
// and counted.
func (t *Tracer) Request(r Request) {
	if t == nil || !t.queue.take(len(r.Spans), maxRequests) {
		return
	}
	state, err := trace.ParseTraceState(r.State)
	if err != nil {
		state = trace.TraceState{} // the library is stricter than Trace Context Level 2
	}
	for i := range r.Spans {
		s := &r.Spans[i]
		kind := [...]trace.SpanKind{Server: trace.SpanKindServer, Client: trace.SpanKindClient, Internal: trace.SpanKindInternal}[s.Kind]
		opts := []trace.SpanStartOption{trace.WithSpanKind(kind), trace.WithTimestamp(s.Start), trace.WithAttributes(convert(s.Attributes)...)}
		ctx := context.Background()
		if s.Parent == [8]byte{} {
			ctx = context.WithValue(ctx, rootKey{}, identities{r.Trace, s.ID})
			opts = append(opts, trace.WithNewRoot())
		} else {
			ctx = trace.ContextWithSpanContext(context.WithValue(ctx, spanKey{}, trace.SpanID(s.ID)), trace.NewSpanContext(trace.SpanContextConfig{
				TraceID: r.Trace, SpanID: s.Parent, TraceFlags: trace.FlagsSampled, TraceState: state, Remote: i == 0,
			}))
		}
		_, span := t.requests.Start(ctx, s.Name, opts...)
		for _, e := range s.Events {
			span.AddEvent(e.Name, trace.WithTimestamp(e.At), trace.WithAttributes(convert(e.Attributes)...))
		}
		if s.Error {
			span.SetStatus(codes.Error, s.Failed)
		}
		span.End(trace.WithTimestamp(later(s.Start, s.End)))
	}
}

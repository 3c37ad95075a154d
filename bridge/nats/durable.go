package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

// tooManyPending is the JetStream error code for a MaxAckPending above the limit of the server, the
// account or the stream.
const tooManyPending jetstream.ErrorCode = 10121

// durable converts name into a valid JetStream consumer name.
func durable(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '.' || r == '*' || r == '>' || r <= ' ' || r == '/' || r == '\\' {
			return '_'
		}
		return r
	}, name)
}

// streamOf returns the stream that covers subjects. It fails if several match, because reading only
// one would miss messages.
func streamOf(ctx context.Context, js jetstream.JetStream, subjects string) (string, error) {
	list := js.StreamNames(ctx, jetstream.WithStreamListSubject(subjects))
	var all []string
	for name := range list.Name() {
		all = append(all, name)
	}
	slices.Sort(all)
	switch err := list.Err(); {
	case errors.Is(err, nats.ErrNoResponders):
		return "", errNoJetStream
	case err != nil:
		return "", fmt.Errorf("look up the stream for %s: %w", subjects, err)
	case len(all) == 0:
		return "", fmt.Errorf("no stream matches %s: create a JetStream stream that covers this subject", subjects)
	case len(all) > 1:
		return "", fmt.Errorf("several streams match %s: %s: name one of them in from.stream", subjects, strings.Join(all, ", "))
	}
	return all[0], nil
}

// request makes an idempotent JetStream API request. A cluster drops requests while it elects a
// leader, so the first attempts have short timeouts.
func request[T any](ctx context.Context, call func(context.Context) (T, error)) (result T, err error) {
	for _, timeout := range []time.Duration{lookupTimeout / 2, lookupTimeout / 2, lookupTimeout, lookupTimeout, callTimeout} {
		limited, cancel := context.WithTimeout(ctx, timeout)
		result, err = call(limited)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	return result, err
}

func (on *connection) consumerInfo(ctx context.Context, stream, name string) (*jetstream.ConsumerInfo, error) {
	c, err := request(ctx, func(ctx context.Context) (jetstream.Consumer, error) { return on.js.Consumer(ctx, stream, name) })
	if err != nil {
		return nil, err
	}
	return c.CachedInfo(), nil
}

// attach finds or creates the route's durable consumer and returns its current state.
func (s *Session) attach(ctx context.Context, on *connection, c *consumer) (info *jetstream.ConsumerInfo, err error) {
	filter, stream := c.sub.Filter.String(), cmp.Or(c.stream, c.sub.Stream)
	if stream == "" {
		stream, err = request(ctx, func(ctx context.Context) (string, error) { return streamOf(ctx, on.js, filter) })
		if err != nil {
			return nil, err
		}
	}
	name := cmp.Or(c.sub.Consumer, c.name, durable(c.sub.Name))
	if c.sub.Consumer == "" {
		info, err = s.adopt(ctx, on, c, stream)
	} else if info, err = on.consumerInfo(ctx, stream, name); errors.Is(err, jetstream.ErrConsumerNotFound) {
		err = errors.New("it does not exist: create it, or remove from.consumer")
	}
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		c.stream = ""
	}
	if err == nil {
		err = usable(info.Config)
	}
	if err != nil {
		return nil, fmt.Errorf("set up the consumer %s for %s on stream %s: %w", name, filter, stream, err)
	}
	if c.stream == "" && info.Config.MaxDeliver > 0 {
		s.cfg.Log.Warn("the consumer limits redeliveries, so repeated interruptions can skip a message",
			"session", s.cfg.Session.ID, "consumer", info.Name, "max_deliver", info.Config.MaxDeliver)
	}
	s.mu.Lock()
	c.stream, c.name, c.ackWait = stream, info.Name, slices.Min(redeliveryDelays(info))
	s.mu.Unlock()
	signal(on.renewSoon)
	return info, nil
}

// saveConsumer creates or updates a consumer.
type saveConsumer func(context.Context, string, jetstream.ConsumerConfig) (jetstream.Consumer, error)

// configure saves config with the route's filter and window. Other settings belong to the operator.
func (c *consumer) configure(ctx context.Context, save saveConsumer, stream string, config jetstream.ConsumerConfig) (*jetstream.ConsumerInfo, error) {
	config.FilterSubject, config.FilterSubjects, config.MaxAckPending = c.sub.Filter.String(), nil, c.sub.InFlight
	call := func(ctx context.Context) (jetstream.Consumer, error) { return save(ctx, stream, config) }
	saved, err := request(ctx, call)
	if hasCode(err, tooManyPending) {
		config.MaxAckPending = 0 // the server picks a value within its limits
		saved, err = request(ctx, call)
	}
	if err != nil {
		return nil, err
	}
	return saved.CachedInfo(), nil
}

func hasCode(err error, codes ...jetstream.ErrorCode) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	return ok && slices.Contains(codes, api.ErrorCode)
}

func startingAt(start document.Start) jetstream.ConsumerConfig {
	if n, ok := start.Sequence(); ok {
		return jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: n}
	}
	if t, ok := start.Time(); ok {
		return jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &t}
	}
	return jetstream.ConsumerConfig{DeliverPolicy: map[document.Start]jetstream.DeliverPolicy{
		document.StartAll:            jetstream.DeliverAllPolicy,
		document.StartNew:            jetstream.DeliverNewPolicy,
		document.StartLast:           jetstream.DeliverLastPolicy,
		document.StartLastPerSubject: jetstream.DeliverLastPerSubjectPolicy,
	}[start]}
}

// usable rejects consumers that would lose data or that the bridge cannot read.
func usable(c jetstream.ConsumerConfig) error {
	switch {
	case c.AckPolicy != jetstream.AckExplicitPolicy:
		return errors.New("it could acknowledge undelivered messages: use a consumer with ack_policy explicit")
	case c.HeadersOnly:
		return errors.New("it delivers no payloads: use a consumer without headers_only")
	case len(c.PriorityGroups) > 0:
		return errors.New("priority groups are not supported: use a consumer without them")
	}
	return nil
}

// redeliveryDelays returns every time that the consumer may wait for an acknowledgement.
func redeliveryDelays(info *jetstream.ConsumerInfo) []time.Duration {
	return append([]time.Duration{info.Config.AckWait}, info.Config.BackOff...)
}

func isReplicated(info *jetstream.ConsumerInfo) bool {
	return info.Cluster != nil && len(info.Cluster.Replicas) > 0
}

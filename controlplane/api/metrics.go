package api

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/seal"
)

// fleetAge is how long node counts are cached. /metrics is unauthenticated, so scrapes must not be
// able to overload the database.
const fleetAge = 10 * time.Second

// scraper reads for the collectors, because scrapes are unauthenticated.
var scraper = model.Principal{UserID: "metrics", Operator: true}

// metrics holds a handler's Prometheus collectors.
type metrics struct {
	handler   http.Handler
	requests  *prometheus.CounterVec
	seconds   *prometheus.HistogramVec
	applies   *prometheus.CounterVec
	rollbacks *prometheus.CounterVec
	refusals  *prometheus.CounterVec
	updates   *prometheus.CounterVec
	polls     [4]prometheus.Counter // current, artefact, ahead, refused
}

func newMetrics(reg *prometheus.Registry, plane *controlplane.Plane, now func() time.Time, log *slog.Logger) (*metrics, error) {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "guardyn_http_requests_total", Help: "API requests other than polls, by route and status.",
		}, []string{"method", "route", "status"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "guardyn_http_request_seconds", Help: "Duration of API requests other than polls, by route.",
			Buckets: []float64{.001, .005, .025, .1, .5, 2, 10, 60},
		}, []string{"route"}),
		applies: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "guardyn_applies_total", Help: "Apply requests, by outcome: applied, no_changes or an error code.",
		}, []string{"outcome"}),
		rollbacks: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "guardyn_rollbacks_total", Help: "Rollback requests, by outcome: rolled_back or an error code. Absent before the first.",
		}, []string{"outcome"}),
	}
	m.refusals = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "guardyn_node_refusals_total", Help: "Snapshot rejections reported by nodes, by reason: signature, activation, content or other.",
	}, []string{"reason"})
	for _, reason := range []string{"signature", "activation", "content", "other"} {
		m.refusals.WithLabelValues(reason)
	}
	m.updates = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "guardyn_dynamic_updates_total", Help: "Dynamic updates that nodes forwarded, by result: applied, queued, " +
			"prerequisite (one failed), refused, malformed or error.",
	}, []string{"result"})
	for _, result := range updateResults {
		m.updates.WithLabelValues(result)
	}
	polls := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "guardyn_polls_total", Help: "Node polls, by result: current (204), artefact (200), ahead (409) or refused.",
	}, []string{"result"})
	for i, result := range []string{"current", "artefact", "ahead", "refused"} {
		m.polls[i] = polls.WithLabelValues(result)
	}
	for _, c := range []prometheus.Collector{
		m.requests, m.seconds, m.applies, m.rollbacks, m.refusals, m.updates, polls, &stats{plane: plane, now: now},
		&queueStats{status: plane.Status(), now: now, log: log}, &databaseStats{retention: plane.History().Retention, now: now},
	} {
		if err := reg.Register(c); err != nil {
			return nil, fmt.Errorf("metrics: %w", err)
		}
	}
	m.handler = promhttp.HandlerFor(reg, promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 10 * time.Second})
	return m, nil
}

// poll counts a poll response by status.
func (m *metrics) poll(status int) {
	switch status {
	case http.StatusNoContent:
		m.polls[0].Inc()
	case http.StatusOK:
		m.polls[1].Inc()
	case http.StatusConflict:
		m.polls[2].Inc()
	default:
		m.polls[3].Inc()
	}
}

// request records a completed request. Unknown methods share a label to limit cardinality.
func (m *metrics) request(method, route string, status int, took time.Duration) {
	switch method {
	case http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodHead, http.MethodOptions:
	default:
		method = "other"
	}
	m.requests.WithLabelValues(method, route, strconv.Itoa(status)).Inc()
	m.seconds.WithLabelValues(route).Observe(took.Seconds())
}

// apply counts the outcome of an apply request.
func (m *metrics) apply(outcome string)    { m.applies.WithLabelValues(outcome).Inc() }
func (m *metrics) rollback(outcome string) { m.rollbacks.WithLabelValues(outcome).Inc() }

var updateResults = []string{"applied", "queued", "prerequisite", "refused", "malformed", "error"}

// update counts the result of a dynamic update.
func (m *metrics) update(res zonedns.UpdateResult, err error) {
	result := "prerequisite"
	switch {
	case err != nil:
		result = "error"
	case res.Queued:
		result = "queued"
	case res.Rcode == dns.RcodeSuccess:
		result = "applied"
	case res.Rcode == dns.RcodeRefused, res.Rcode == dns.RcodeNotAuth:
		result = "refused"
	case res.Rcode == dns.RcodeFormatError, res.Rcode == dns.RcodeNotZone:
		result = "malformed"
	}
	m.updates.WithLabelValues(result).Inc()
}

// refusal counts an artefact rejection. The node supplies the code, so it is mapped to a fixed set
// of labels.
func (m *metrics) refusal(code string) {
	reason := "other"
	switch code {
	case seal.CodeUnsigned, seal.CodeKeyUntrusted, seal.CodeSignatureMalformed, seal.CodeSignatureInvalid, seal.CodeFreshnessInvalid:
		reason = "signature"
	case seal.CodeActivationInvalid, seal.CodeStaleGeneration, seal.CodeEquivocation, seal.CodeGenerationJump:
		reason = "activation"
	case seal.CodeTooLarge, seal.CodePayloadMalformed, seal.CodeFormatUnsupported, seal.CodeHashMismatch, seal.CodeZoneIDMismatch,
		seal.CodeHostDuplicate, seal.CodeEnvelopeMismatch:
		reason = "content"
	}
	m.refusals.WithLabelValues(reason).Inc()
}

// stats exports the counters of the control plane.
type stats struct {
	plane *controlplane.Plane
	now   func() time.Time

	mu     sync.Mutex
	at     time.Time
	behind float64
	fleet  float64
	err    error
}

// desc returns a metric descriptor. Descriptors are cheap enough to create on every scrape.
func desc(name, help string) *prometheus.Desc { return prometheus.NewDesc(name, help, nil, nil) }

// Describe sends no descriptors, which makes this an unchecked collector.
func (s *stats) Describe(chan<- *prometheus.Desc) {}

// Collect exports the service counters and the cached node counts.
func (s *stats) Collect(ch chan<- prometheus.Metric) {
	st := s.plane.Stats()
	send := func(kind prometheus.ValueType, name, help string, v float64) {
		ch <- prometheus.MustNewConstMetric(desc(name, help), kind, v)
	}
	counter, gauge := prometheus.CounterValue, prometheus.GaugeValue
	send(counter, "guardyn_polls_coded_total", "Poll responses sent as a delta against the node's current payload.", float64(st.PollsCoded))
	send(counter, "guardyn_polls_coded_saved_bytes_total", "Payload bytes saved by sending deltas.", float64(st.CodedSaved))
	send(gauge, "guardyn_long_polls", "Long polls currently waiting.", float64(st.LongPolls))
	send(counter, "guardyn_acks_total", "Acknowledgements received from nodes.", float64(st.Acks))
	send(counter, "guardyn_node_rejections_total", "Snapshot rejections reported by nodes.", float64(st.NodeRejections))
	send(counter, "guardyn_builds_total", "Snapshots built.", float64(st.Builds))
	send(counter, "guardyn_build_seconds_total", "Time spent building snapshots.", st.BuildSeconds)
	send(counter, "guardyn_apply_failures_total", "Failed publish requests.", float64(st.ApplyFailures))
	send(counter, "guardyn_purges_total", "Cache purges created by this control plane process.", float64(st.Purges))
	send(counter, "guardyn_purge_answers_total", "Signed batches of cache purges sent to nodes.", float64(st.PurgeAnswers))
	send(gauge, "guardyn_purge_sequence", "Sequence number of the newest purge, or 0.", float64(st.PurgeSequence))
	send(gauge, "guardyn_live_version", "The version that is live, 0 for none.", float64(st.LiveVersion))
	send(gauge, "guardyn_live_generation", "The generation that is live, 0 for none.", float64(st.LiveGeneration))
	if fleet, behind, err := s.nodes(); err == nil {
		send(gauge, "guardyn_nodes", "Nodes that are registered.", fleet)
		send(gauge, "guardyn_nodes_behind", "Nodes that do not serve the live generation or have never reported one.", behind)
	}
}

// nodes counts registered and lagging nodes, querying at most once per fleetAge.
func (s *stats) nodes() (fleet, behind float64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.now(); s.at.IsZero() || now.Sub(s.at) >= fleetAge {
		ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
		defer cancel()
		nodes, err := s.plane.Fleet().Nodes.ListNodes(ctx, scraper)
		s.at, s.err, s.fleet, s.behind = now, err, float64(len(nodes)), 0
		for _, n := range nodes {
			if n.GenerationsBehind == nil || *n.GenerationsBehind > 0 {
				s.behind++
			}
		}
	}
	return s.fleet, s.behind, s.err
}

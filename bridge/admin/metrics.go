package admin

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/barrier/metrics"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

// collector exports the host's status as Prometheus metrics on each scrape.
type collector struct {
	h   *host.Host
	row *metrics.Row // nil without a rollout store
	now func() time.Time
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("guardyn_bridge_"+name, help, labels, nil)
}

func rolloutDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("guardyn_rollout_"+name, help, labels, nil)
}

var (
	descReady     = desc("ready", "1 if a configuration is loaded and the bridge accepts messages.")
	descVersion   = desc("config_version", "Version of the running document, or 0 if the bridge is idle.")
	descRung      = desc("rung", "1 for this member's current deployment mode.", "rung")
	descDegraded  = desc("degraded", "Number of current problems. /deephealth lists them.")
	descSource    = desc("source_state", "1 for the last observed state of the configuration source.", "state")
	descSourceAge = desc("source_answer_age_seconds", "Time since the configuration source last responded. "+
		"Absent until the first response.")
	descPending = desc("config_pending", "1 if the source has a valid configuration that this member has not "+
		"applied, unless it is older than the cohort's.")
	descSession   = desc("session_state", "1 for the session's current state.", "session", "kind", "state")
	descConnects  = desc("session_connects_total", "Connections established by the session.", "session")
	descConverged = desc("session_converged", "1 if the session is connected with all subscriptions granted, or "+
		"is on standby as expected.", "session")
	descLost      = desc("session_lost_total", "Times that the broker had discarded the durable session and its queue.", "session")
	descOverflows = desc("session_overflows_total", "Reports that the source's queue or stream may have dropped messages.", "session")
	descUnmatched = desc("session_unmatched_total", "Messages dropped because no route reads from the session.", "session")
	descBacklog   = desc("route_backlog", "Messages that JetStream has not yet delivered to the route's consumer.", "route")
	descMessages  = desc("route_messages_total", "Messages handled by the route, by outcome.", "route", "outcome")
	descInFlight  = desc("route_in_flight", "Messages received but not yet confirmed by the target.", "route")
	descHeld      = desc("route_held", "Messages left unacknowledged until the trial is decided.", "route")
	descStalled   = desc("route_stalled", "Messages whose confirmation by the target is overdue.", "route")
	descWaiting   = desc("route_waiting", "Messages queued in the bridge behind those in flight.", "route")
	descOldest    = desc("route_oldest_message_age_seconds", "Time that the route's oldest undelivered message has spent in the bridge, or 0.", "route")

	descResolved = rolloutDesc("resolved_total", "Finished rollouts observed by this member, by outcome and "+
		"reason category.", "outcome", "reason")
	descDiverged = rolloutDesc("diverged", "1 if this member cannot apply the outcome of a coordinated rollout.")
	descTerminal = rolloutDesc("terminal", "1 if this member has temporarily stopped trying to build or run the "+
		"version that a rollout selected.")
	descObservation = rolloutDesc("observation_age_seconds", "Time since this member last read the rollout.")
	descFlaps       = rolloutDesc("flaps_total", "Rollouts that this member reverted locally without knowing the "+
		"outcome, but that were in fact confirmed.")
)

var (
	rungs         = []host.Rung{host.Standalone, host.Refuse, host.Coordinated, host.Window}
	sourceStates  = []source.State{source.Present, source.Missing, source.Failed}
	sessionStates = []bridge.SessionState{bridge.Connecting, bridge.Connected, bridge.Standby, bridge.Stopping}
)

// Describe sends no descriptors, because the set of metrics depends on the running document.
func (*collector) Describe(chan<- *prometheus.Desc) {}

// scrape receives the metrics of one Collect call.
type scrape chan<- prometheus.Metric

func (s scrape) gauge(d *prometheus.Desc, v float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (s scrape) count(d *prometheus.Desc, v uint64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}

func (s scrape) flag(d *prometheus.Desc, on bool, labels ...string) {
	v := 0.0
	if on {
		v = 1
	}
	s.gauge(d, v, labels...)
}

func (c *collector) Collect(out chan<- prometheus.Metric) {
	s, h := scrape(out), c.h.Status()
	s.flag(descReady, h.Ready)
	s.gauge(descVersion, float64(h.Version))
	s.gauge(descDegraded, float64(len(h.Degraded)))
	s.flag(descPending, h.Source.Pending)
	for _, r := range rungs {
		s.flag(descRung, r == h.Rung, string(r))
	}
	for _, x := range sourceStates {
		s.flag(descSource, x == h.Source.State, string(x))
	}
	if at := h.Source.AnsweredAt; !at.IsZero() {
		s.gauge(descSourceAge, c.now().Sub(at).Seconds())
	}
	for _, x := range h.Sessions {
		for _, state := range sessionStates {
			s.flag(descSession, state == x.State, x.ID, string(x.Kind), string(state))
		}
		s.count(descConnects, x.Connects, x.ID)
		s.flag(descConverged, x.Converged, x.ID)
		s.count(descLost, x.Lost, x.ID)
		s.count(descOverflows, x.Overflows, x.ID)
		s.count(descUnmatched, x.Unmatched, x.ID)
		for _, sub := range x.Subscriptions {
			if sub.Route != "" {
				s.gauge(descBacklog, float64(sub.Backlog), sub.Route)
			}
		}
	}
	for _, r := range h.Routes {
		for outcome, n := range map[string]uint64{
			"taken": r.Taken, "filtered": r.Filtered, "failed": r.Failed, "delivered": r.Delivered, "refused": r.Refused, "looped": r.Looped, "retried": r.Retried,
			"expired": r.Expired, "oversized": r.Oversized, "downgraded": r.Downgraded, "overflowed": r.Overflowed, "unmatched": r.Unmatched,
		} {
			s.count(descMessages, n, r.ID, outcome)
		}
		s.gauge(descInFlight, float64(r.InFlight), r.ID)
		s.gauge(descWaiting, float64(r.Waiting), r.ID)
		s.gauge(descOldest, float64(r.OldestAgeMillis)/1000, r.ID)
		s.gauge(descHeld, float64(r.Held), r.ID)
		s.gauge(descStalled, float64(r.Stalled), r.ID)
	}
	c.collectRollouts(s, h.Rollout)
}

func (c *collector) collectRollouts(s scrape, r *host.RolloutStatus) {
	if r == nil {
		return
	}
	s.flag(descDiverged, r.Diverged != "")
	s.flag(descTerminal, r.TerminalGeneration != 0)
	s.gauge(descObservation, float64(r.ObservationAge)/1000)
	s.count(descFlaps, r.Flaps)
	for x, n := range c.h.Resolved() {
		s.count(descResolved, n, string(x.Outcome), x.Reason)
	}
	if c.row != nil {
		c.row.Collect(s)
	}
}

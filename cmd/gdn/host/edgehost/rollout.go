package edgehost

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/remote"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/sys/telemetry"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/protocol/nodejoin"
)

// rolloutPath is the API prefix of the barrier routes for nodes.
const rolloutPath = "/v1/node/rollout"

// connect creates the configuration and rollout clients, which share a connection pool.
func (e *Edge) connect() (err error) {
	t := http.DefaultTransport.(*http.Transport).Clone()
	// Four long polls, rollout call, evidence and acknowledgement, and concurrent dynamic updates.
	t.MaxIdleConnsPerHost = 7 + 16
	t.MaxResponseHeaderBytes = 64 << 10
	if e.cfg.Network != nil {
		t.DialContext = e.cfg.Network.DialContext
	}
	if e.cfg.PinAPI {
		t.TLSClientConfig = nodejoin.ClientTLS(e.cfg.PublicKeys.Keys()...)
	}
	hc := &http.Client{Transport: t}
	if e.source, err = api.NewNodeClient(e.cfg.APIURL, e.cfg.Token, hc); err != nil {
		return err
	}
	e.remote, err = remote.NewClient(strings.TrimRight(e.cfg.APIURL, "/")+rolloutPath, remote.ClientOptions{
		HTTP: hc, Authorize: remote.Bearer(e.cfg.Token),
	})
	if err != nil {
		return err
	}
	e.tracer, err = telemetry.New(telemetry.Config{
		Endpoint: e.cfg.TraceEndpoint, Environ: e.cfg.TraceEnviron,
		Service: "guardyn-edge", Instance: host.Instance(e.cfg.AdminAddr), Logger: e.cfg.Logger,
		Transport: network.Transport(e.cfg.Network),
	})
	e.voter = &tracedVoter{Voter: e.remote, rollouts: &e.rollouts, tracer: e.tracer, now: e.cfg.Now}
	return err
}

// takePart participates in rollouts until ctx is done.
func (e *Edge) takePart(ctx context.Context) error {
	return e.agent.RunRollouts(ctx, node.RolloutConfig{Store: e.voter, Source: newFencedSource(e), Prober: trialProber{e.monitor}})
}

// rolloutHealth is the rollout section of /deephealth. It describes the node's state in the latest
// known rollout and the age of that information.
type rolloutHealth struct {
	Cohort             bool          `json:"cohort"` // rollout state is reported only if true
	Generation         uint64        `json:"generation"`
	Version            uint64        `json:"version"`
	State              barrier.State `json:"state"`
	Epoch              int           `json:"epoch"` // number of voting members
	InEpoch            bool          `json:"in_epoch"`
	Acked              bool          `json:"acked"`
	Nacked             bool          `json:"nacked"`
	Converged          bool          `json:"converged"`
	Applied            bool          `json:"applied"`         // serving the decided configuration
	ConfirmPending     bool          `json:"confirm_pending"` // serving an unconfirmed trial
	ObservedAt         time.Time     `json:"observed_at,omitzero"`
	ObservationAge     int64         `json:"observation_age_ms"` // time since joining, until the first read
	Stale              bool          `json:"stale"`
	TerminalGeneration uint64        `json:"terminal_generation"` // generation it stopped retrying, or 0
	TerminalReason     string        `json:"terminal_reason"`
	// Edge nodes always skip the baseline, because the control plane supplies their first
	// configuration.
	BaselineOutcome barrier.BaselineOutcome `json:"baseline_outcome"`
	BaselineReason  string                  `json:"baseline_reason"`

	Trial      string `json:"trial,omitzero"` // ID of the rollout on trial
	TakenBack  string `json:"taken_back,omitzero"`
	Flaps      uint64 `json:"flaps"`
	Diverged   string `json:"diverged,omitzero"`
	Superseded bool   `json:"superseded"`
	Waiting    string `json:"waiting,omitzero"`
}

func (e *Edge) rolloutHealth(s node.Status) rolloutHealth {
	h := rolloutHealth{
		Cohort: s.Cohort, Trial: s.Trial,
		BaselineOutcome: barrier.BaselineSkipped, BaselineReason: "nodes get their initial configuration from the control plane",
	}
	if !s.Cohort {
		return h
	}
	r := s.Rollout
	h.Generation, h.Version, h.State, h.Epoch, h.InEpoch = r.Generation, r.Version, r.State, r.Epoch, r.InEpoch
	h.Acked, h.Nacked, h.Converged, h.Applied, h.ConfirmPending = r.Acked, r.Nacked, r.Converged, r.Applied, r.ConfirmPending
	h.ObservationAge, h.Stale = r.Observation.Milliseconds(), r.Stale
	if r.Observed != 0 {
		h.ObservedAt = e.cfg.Now().Add(-r.Observation).UTC().Truncate(time.Millisecond)
	}
	h.TerminalGeneration, h.TerminalReason = r.TerminalGeneration, r.TerminalReason
	h.TakenBack, h.Flaps, h.Diverged, h.Superseded, h.Waiting = r.TakenBack, r.Flaps, r.Diverged, r.Superseded, r.Waiting
	return h
}

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/source"
	"github.com/guardyn-edge/guardyn/bridge/statefile"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// Config configures a Host. Source and Runner are required. The caller closes them after Run
// returns.
type Config struct {
	Source  source.Source
	Runner  bridge.Runner
	Process document.Process // RolloutStore is set from Rollouts
	Name    string           // cohort name, used in messages
	// StateDir is where the member keeps the previous document for Undo. If it is empty, a restart
	// forgets that.
	StateDir string

	// Checker evaluates the changes of Runner. If it is nil, changes are not checked.
	Checker bridge.Checker
	// Leases is the store of Runner's exclusive sessions, through which their holders report problems.
	// It may be nil.
	Leases bridge.Leases

	// Rollouts is required to run documents that use coordinated rollouts. Otherwise it may be nil.
	Rollouts *Rollouts
	// Initial, if not nil, is the document to create when the source has none.
	Initial []byte
	// Baseline is the expected digest of the cohort's first document. If it is empty, the cohort
	// adopts the first document that a member finds.
	Baseline document.Digest

	Poll     time.Duration // source poll and proposal retry interval; default source.DefaultPoll
	Timeout  time.Duration // per source read; default source.DefaultTimeout
	Logger   *slog.Logger  // defaults to slog.Default
	LogLevel *slog.LevelVar
	Now      func() time.Time // defaults to time.Now
}

// Rollouts holds the stores and timing for the cohort's barrier.
type Rollouts struct {
	Store     barrier.Store
	Leases    barrier.Leases
	Artefacts barrier.Artefacts
	Slots     barrier.Slots
	// StateDir is where the member records that the cohort's document was deleted. If it is empty, a
	// restart forgets that.
	StateDir string
	Timing   barrier.Timing // zero fields default to barrier.DefaultTiming
	Lease    time.Duration  // coordinator lease duration; 0 uses the default
	// Grace and EvidenceTTL are copied into proposals. Zero selects the barrier's defaults. A store
	// without its own clock needs larger values.
	Grace, EvidenceTTL time.Duration
}

// Host is one bridge member. Call Run once. All other methods are safe for concurrent use.
type Host struct {
	cfg         Config
	observer    *source.Observer
	watched     *watched // the rollout store, or nil
	outcomes    outcomes
	revisions   revisionLog
	notices     notices
	checked     atomic.Pointer[checked]
	admitted    atomic.Pointer[admission]
	undoing     chan struct{} // holds a value during an undo
	pendingSave atomic.Pointer[pendingSave]

	historyFile *statefile.File[sourceHistory] // nil without Rollouts.StateDir; only Run uses it

	// work serializes calls to the runner.
	work sync.Mutex

	mu       sync.Mutex // guards the fields below; held only briefly
	phase    Phase
	running  *document.Document
	rung     Rung
	ran      bool // this process has run a document
	seen     sighting
	want     *document.Document // the source's valid document, in coordinated modes
	cohort   *cohort            // nil unless the member has joined a cohort
	baseline baseline
	history  sourceHistory
	withheld bool               // running was deleted, so the runner has none of its sessions and routes
	problem  string             // why the host is idle or degraded
	warnings []document.Warning // of running
}

// sighting is the latest observation of the source and the action chosen for it.
type sighting struct {
	source.Observation
	verb   verb
	doc    *document.Document // nil unless the document is valid
	reason string             // why the document is not running
	failed barrier.State      // how its rollout has failed, if it has
}

// New returns a Host. Call Run to start it.
func New(cfg Config) (*Host, error) {
	if cfg.Source == nil || cfg.Runner == nil {
		return nil, errors.New("bridge: a host needs a source and a runner")
	}
	var store *watched
	if cfg.Rollouts != nil {
		r := *cfg.Rollouts
		if r.Store == nil || r.Leases == nil || r.Artefacts == nil || r.Slots == nil {
			return nil, errors.New("bridge: Config.Rollouts is incomplete: set Store, Leases, Artefacts and Slots")
		}
		if cfg.Process.MemberID == "" {
			return nil, errors.New("bridge: coordinated rollouts need a member id")
		}
		store = &watched{Store: r.Store}
		r.Store = store
		cfg.Rollouts = &r
	}
	cfg.Process.RolloutStore = cfg.Rollouts != nil
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	cfg.Poll = cmp.Or(cfg.Poll, source.DefaultPoll)
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	h := &Host{
		cfg:      cfg,
		watched:  store,
		undoing:  make(chan struct{}, 1),
		observer: &source.Observer{Source: cfg.Source, Poll: cfg.Poll, Timeout: cfg.Timeout, Now: cfg.Now},
		phase:    Idle, problem: "the configuration source has not responded yet",
	}
	h.outcomes.init()
	h.loadHistory()
	h.loadRevisions()
	return h, nil
}

// Run watches the source until ctx ends. It then stops intake, drains and shuts down within the
// running document's timeouts, and returns nil if everything stopped. It may return early with
// ErrReplace, or with barrier.ErrSuperseded if another process uses the same member ID.
func (h *Host) Run(ctx context.Context) error {
	watching, stop := context.WithCancel(ctx)
	observations := make(chan source.Observation)
	var watch sync.WaitGroup
	watch.Go(func() { h.observer.Run(watching, observations) })
	watch.Go(func() { h.logHealth(watching) })
	defer watch.Wait()
	defer stop()
	tick := time.NewTicker(h.cfg.Poll)
	defer tick.Stop()
	for {
		var err error
		select {
		case o, ok := <-observations:
			if ok {
				err = h.observe(ctx, o)
			} else {
				observations = nil
			}
		case <-tick.C:
			err = h.again(ctx)
		case err = <-h.ended():
		case <-ctx.Done():
			return h.shutDown()
		}
		if err != nil && ctx.Err() == nil {
			h.cfg.Logger.Error("stopping the bridge", "error", err)
			return errors.Join(err, h.shutDown())
		}
	}
}

// ended returns a channel that receives an error if the barrier member stops. It returns nil
// outside a cohort.
func (h *Host) ended() <-chan error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.cohort == nil {
		return nil
	}
	return h.cohort.ended
}

// again retries a pending proposal or a failed start.
func (h *Host) again(ctx context.Context) error {
	h.mu.Lock()
	seen, c, running := h.seen, h.cohort, h.running
	h.mu.Unlock()
	switch {
	case c != nil:
		h.followRollout(ctx, c)
		h.reconsider(ctx)
	case running == nil && (seen.verb == activate || seen.verb == resume || seen.verb == create):
		return h.act(ctx, seen)
	}
	return nil
}

// observe chooses and performs the action for one observation of the source.
func (h *Host) observe(ctx context.Context, o source.Observation) error {
	s := sighting{Observation: o}
	switch o.State {
	case source.Present:
		d, err := h.parseStored(o.Stored)
		if err != nil {
			s.reason = err.Error()
		} else {
			d.Version = o.Stored.Version
			s.doc = d
		}
	case source.Failed:
		s.reason = o.Err.Error()
	}
	if err := h.recordHistory(ctx, s); err != nil {
		return err
	}
	if s.doc != nil {
		h.noteDroppedElsewhere(s.doc, s.doc.Version)
	}
	remembers := h.remembers(ctx)
	h.mu.Lock()
	s.verb = judge(situation{h.running, h.rung, remembers, h.cfg.Initial != nil && !h.ran}, o.State, s.doc)
	h.seen = s
	if s.doc == nil {
		h.want = nil // do not propose a document that the source no longer returns
	}
	h.mu.Unlock()
	h.noteText()
	return h.act(ctx, s)
}

// parseStored parses the source's document. Ambiguous YAML is rejected as a change, but a saved
// document that contains it still starts, so that an upgrade does not stop the bridge.
func (h *Host) parseStored(stored source.Stored) (*document.Document, error) {
	d, warnings, err := document.ParseStored(stored.Body, h.cfg.Process)
	if len(warnings) == 0 {
		return d, err
	}
	running := h.Running()
	if err != nil || stored.Version == 0 || running != nil && !document.Same(running, d) {
		return document.ParseFor(stored.Body, h.cfg.Process)
	}
	for _, w := range warnings {
		h.cfg.Logger.Warn("the stored document is no longer valid as a change; correct it and save it again",
			"line", w.Line, "problem", w.Message)
	}
	return d, nil
}

// remembers reports whether this member is idle and has a confirmed document on disk. Read errors
// are reported later, when the state is needed.
func (h *Host) remembers(ctx context.Context) bool {
	h.mu.Lock()
	busy := h.running != nil || h.cohort != nil
	h.mu.Unlock()
	if h.cfg.Rollouts == nil || busy {
		return false
	}
	m, err := h.cfg.Rollouts.Slots.Load(ctx)
	return err == nil && !m.Confirmed.IsZero()
}

// startAgain is the advice for a cohort whose document was deleted.
const startAgain = "To start again, save a document to the source"

// act performs the action chosen for s. An error ends Run.
func (h *Host) act(ctx context.Context, s sighting) error {
	log := h.cfg.Logger.With("source", h.cfg.Source.String(), "observed", s.State, "verb", s.verb)
	var err error
	reason := s.reason
	switch s.verb {
	case stayIdle:
		if s.State == source.Missing {
			reason = "the source has no document"
			if h.remembers(ctx) {
				reason += ". " + startAgain
			}
		}
	case create:
		reason = h.create(ctx)
	case activate, resume:
		if reason, err = h.start(ctx, s.doc); reason == "" && s.doc == nil {
			reason = s.reason // resumed, but the source still has a problem
		}
	case stand:
		h.setVersion(h.Running(), s.doc.Version)
	case reload:
		reason = h.reload(ctx, s.doc)
	case refuse:
		if s.doc != nil {
			reason = h.whyRefused(s.doc)
		}
	case quiesce:
		reason = "the document was deleted from the source"
		err = h.quiesce(ctx, reason)
	case leave:
		h.mu.Lock()
		activated := h.running != nil
		h.mu.Unlock()
		if !activated {
			reason = "the source has no document"
			h.abandon(reason)
			break
		}
		err = fmt.Errorf("%w: the document was deleted from the source, which stops a clustered bridge", ErrReplace)
	case propose:
		h.mu.Lock()
		h.want = s.doc
		h.mu.Unlock()
		h.reconsider(ctx)
		return nil
	}
	h.mu.Lock()
	h.seen.reason = reason
	if h.running == nil && reason != "" {
		h.problem = reason
	}
	h.mu.Unlock()
	switch {
	case err != nil:
	case reason != "":
		log.Warn("bridge configuration source checked", "reason", reason)
	default:
		log.Info("bridge configuration source checked")
	}
	h.outcomes.tell(Outcome{Version: s.Stored.Version, Verb: string(s.verb), Reason: reason})
	return err
}

// create saves the initial document to the source, unless the cohort has already run a document.
// Deleting the document is how an operator stops the bridge, so a restart must not recreate it. The
// result describes the outcome.
func (h *Host) create(ctx context.Context) (reason string) {
	const missing = "the source has no document"
	if r := h.cfg.Rollouts; r != nil {
		call, cancel := context.WithTimeout(ctx, r.callTimeout())
		defer cancel()
		memory, err := r.Slots.Load(call)
		if err != nil {
			return fmt.Sprintf("%s, and the initial document was not created: cannot read the member's saved state: %v", missing, err)
		}
		had := !memory.Confirmed.IsZero()
		if !had && h.cfg.Source.Shared() { // other members cannot have initialized an unshared source
			if had, err = h.cohortHasCommitted(ctx); err != nil {
				return fmt.Sprintf("%s, and the initial document was not created: cannot check the rollout store for "+
					"an earlier document: %v", missing, err)
			}
		}
		if had {
			h.mu.Lock()
			h.seen.verb = stayIdle // permanent, so do not retry
			h.mu.Unlock()
			return fmt.Sprintf("%s, and the initial document was not created: cohort %s has run a document that was "+
				"later deleted. %s", missing, h.cfg.Name, startAgain)
		}
	}
	if _, invalid := document.Parse(h.cfg.Initial); invalid != nil {
		// A new document must set clean_start on a shared source. A member that joins an existing cohort runs
		// the committed document, so its initial file may omit that field. The next poll retries a failed read.
		if joins, _ := h.cohortHasCommitted(ctx); !joins {
			return fmt.Sprintf("%s, and the initial document was not created: %v", missing, invalid)
		}
	}
	defer h.observer.Nudge()
	if _, err := h.cfg.Source.CreateIfAbsent(ctx, h.cfg.Initial); err != nil && !errors.Is(err, source.ErrExists) {
		return fmt.Sprintf("the initial document could not be created: %v", err)
	}
	return missing + "; creating the initial document"
}

// cohortHasCommitted reports whether there is a rollout store with a committed document.
func (h *Host) cohortHasCommitted(ctx context.Context) (bool, error) {
	r := h.cfg.Rollouts
	if r == nil {
		return false, nil
	}
	call, cancel := context.WithTimeout(ctx, r.callTimeout())
	defer cancel()
	row, err := r.Store.Current(call)
	return !row.Committed.IsZero(), err
}

// setVersion updates the version of running, if it is still the current document.
func (h *Host) setVersion(running *document.Document, v uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.running == running && running.Version != v {
		d := *running
		d.Version = v
		h.running = &d
	}
}

// whyRefused explains why the deployment mode rejects a valid change, and how to apply it.
func (h *Host) whyRefused(d *document.Document) string {
	h.mu.Lock()
	running, rung := h.running, h.rung
	h.mu.Unlock()
	if rung == Standalone {
		return standaloneMode
	}
	change := document.Compare(running, d)
	return fmt.Sprintf("a clustered bridge with the setting \"rollout: refuse\" cannot apply changes while running (%s): %s",
		summary(change), replaceRefuse)
}

// summary lists the first five changed paths and counts the rest.
func summary(c document.Change) string {
	var paths []string
	for _, f := range c.Fields {
		paths = append(paths, f.Path)
	}
	return plural.FirstNames(paths, 5)
}

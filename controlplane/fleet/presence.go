package fleet

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

const (
	// contactSlack is how late a contact may be. It is also the time that nodes get to reach a control
	// plane that has just started.
	contactSlack = 10 * time.Second
	// Patience is how long a cohort member, or another node that sends heartbeats, may be silent.
	Patience = nodeproto.DefaultInterval + contactSlack
	// longPatience applies to the other nodes. It exceeds any long poll or retry delay.
	longPatience = nodeproto.MaxBackoff + contactSlack
	// contactPrecision limits how often a node's requests update its last contact.
	contactPrecision = 3 * time.Second

	// heartbeatFleet is the largest fleet in which nodes outside the cohort must send heartbeats. They
	// are asked to in a somewhat larger one, so that none seems silent when the fleet shrinks.
	heartbeatFleet  = 1000
	heartbeatMargin = 100
	// censusTimePerNode spaces the periodic censuses, so that they cost the same in a fleet of any size.
	censusTimePerNode = 10 * time.Millisecond
)

// Presence decides which nodes are present.
type Presence struct {
	store      Store
	membership *membership
	clock      *model.Clock
	state      *live.State
	reports    *Reports

	listening streak // of the attempts to follow the database and to store contacts in it
	trends    trends
	latest    atomic.Pointer[Census]
	recent    atomic.Pointer[Census] // the last that RecentCensus took
	reads     model.SharedCall[*Census]
	awaiting  atomic.Int64 // the calls of AwaitAcks in progress
}

// Listened records whether this process could follow the database and store contacts in it. Silence
// proves nothing while it cannot. The next call is due after interval.
func (s *Presence) Listened(ok bool, interval time.Duration) {
	if ok {
		s.listening.extend(s.clock.DatabaseNow(), interval+contactSlack/2)
	} else {
		s.listening.end()
	}
}

// Contact records a request from a node, which may poll for configuration only rarely.
func (s *Presence) Contact(p model.Principal) {
	r, now := s.reports, s.clock.DatabaseNow()
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.node(p.NodeID); h != nil && now.Sub(h.seenAt) > contactPrecision {
		r.touch(h, p.From, now)
	}
}

// Run takes a census every few seconds until ctx is done. Lag and restarts show only over time.
func (s *Presence) Run(ctx context.Context) {
	reads := idle.FromContext(ctx).NewReader()
	for pause := nodeproto.DefaultInterval; idle.Sleep(ctx, pause); {
		if !reads.Begin() {
			continue
		}
		c, err := s.Census(ctx)
		if err != nil || c.mayDrift() {
			reads.Again()
		}
		if err != nil {
			continue // the plane logs outages of the store
		}
		pause = max(nodeproto.DefaultInterval, time.Duration(len(c.Nodes))*censusTimePerNode)
	}
}

// Census returns the standing of every node. Concurrent callers share the result.
func (s *Presence) Census(ctx context.Context) (*Census, error) {
	pin := pinOf(ctx)
	if pin == nil {
		return s.reads.Do(ctx, s.takeCensus)
	}
	pin.mu.Lock()
	defer pin.mu.Unlock()
	// An error is not retained, because a read that other requests share can outlive this one.
	var err error
	if pin.census == nil {
		pin.census, err = s.reads.Do(ctx, s.takeCensus)
	}
	return pin.census, err
}

// lastCensus returns the newest census of any age. It reads the store only the first time.
func (s *Presence) lastCensus(ctx context.Context) (*Census, error) {
	if c := s.latest.Load(); c != nil {
		return c, nil
	}
	return s.Census(ctx)
}

func (s *Presence) takeCensus(ctx context.Context) (*Census, error) {
	// A slow read must not count as silence, so the time is taken first.
	now := s.clock.DatabaseNow()
	c := &Census{now: now, listened: s.listening.length(now), heard: s.reports.contacts.length(now)}
	c.lastAcks = s.reports.stored.Load()
	var err error
	c.cohort, err = s.membership.read(ctx)
	if err != nil {
		return nil, err
	}
	nodes, err := s.store.ListNodes(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}
	s.reports.addUnwritten(nodes)
	c.classify(nodes)
	s.markUnreported(c)
	s.trends.noteRestarts(c)
	if err := s.compareWithLive(ctx, c); err != nil {
		return nil, err
	}
	c.allAbsent = len(c.Absent()) == len(c.Nodes)
	c.takenAt = time.Now()
	s.latest.Store(c)
	return c, nil
}

// markUnreported discards what a backup says about the presence of nodes.
func (s *Presence) markUnreported(c *Census) {
	if !s.state.Restore.Holding() {
		return
	}
	for i := range c.Nodes {
		if n := &c.Nodes[i]; s.state.Restore.Unreported(n.ID) {
			n.Presence = nodeproto.Unheard
		}
	}
}

// compareWithLive marks the outdated nodes in c.
func (s *Presence) compareWithLive(ctx context.Context, c *Census) error {
	l := s.state.Loaded()
	if l == nil || l.Row == nil {
		return nil
	}
	platform, err := s.store.Platform(ctx)
	if err != nil {
		return err
	}
	c.restored = platform.Ahead != nil || s.state.HistoryLost(l.EpochNow) || s.state.Restore.Holding()
	if c.restored { // the stored acknowledgements do not show what nodes serve
		return nil
	}
	activatedAt := s.clock.ToDatabase(l.Row.ActivatedAt)
	c.markRejections(liveTarget(l), activatedAt)
	c.markReleases(l.Version, activatedAt)
	s.trends.noteLag(c, liveTarget(l), activatedAt)
	return nil
}

// A streak is a series of events without a long gap.
type streak struct {
	mu      sync.Mutex
	since   time.Time // by the database's clock
	expires time.Time // by the monotonic clock
}

// extend adds an event. The streak ends unless another follows within gap.
func (s *streak) extend(now time.Time, gap time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	local := time.Now()
	if local.After(s.expires) {
		s.since = now
	}
	s.expires = local.Add(gap)
}

func (s *streak) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expires = time.Time{}
}

// length returns how long the streak has lasted, or 0 if it has ended.
func (s *streak) length(now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().After(s.expires) {
		return 0
	}
	return now.Sub(s.since)
}

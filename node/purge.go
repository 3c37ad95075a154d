package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// purgePause is the minimum time between reads of the purge log, so that frequent purges are
// fetched in batches.
const purgePause = time.Second

// Purger invalidates the data plane's cache. Calls are sequential and in log order, but may run
// concurrently with other work.
type Purger interface {
	// Purge invalidates the responses matched by ps, which is in sequence order. After it returns
	// nil, the cache must neither serve those responses nor store them from requests that were
	// already in flight.
	Purge(ctx context.Context, ps []zone.Purge) error
	// Floor invalidates the whole cache with the same guarantees. Later purges are numbered after
	// sequence.
	Floor(sequence uint64)
}

// PurgeSource supplies the purge log. api.NodeClient implements it over HTTP.
type PurgeSource interface {
	// Purges returns an unverified statement of the purges that follow the position after, which is
	// nil if the node has no position. The result is at most seal.MaxPurgeStatement+1 bytes long.
	Purges(ctx context.Context, after *seal.PurgeMark) (string, error)
}

// purges tracks the node's progress through the purge log. It is guarded by Agent.work. Like the
// cache, it does not survive a restart.
type purges struct {
	at       *seal.PurgeMark // last applied position, or nil
	end      string          // log head from the last poll, or empty
	failures int             // consecutive failures
	retry    time.Time       // earliest time of the next attempt
}

// askPurges adds the purge log position to a poll or, during back-off, shortens the poll's wait.
func (a *Agent) askPurges(ask *nodeproto.Poll) {
	if a.cfg.Purger == nil {
		return
	}
	p := &a.purges
	if left := p.retry.Sub(a.cfg.Now()); p.failures > 0 && left > 0 {
		// Omit the position during back-off, or every long poll would return immediately.
		ask.Wait = min(ask.Wait, left.Truncate(time.Second)+time.Second)
		return
	}
	ask.Purged = nodeproto.NoPurges
	if p.at != nil {
		ask.Purged = p.at.String()
	}
}

// purged returns the value for an acknowledgement's Purged field.
func (a *Agent) purged() *seal.PurgeMark {
	switch {
	case a.cfg.Purger == nil:
		return nil
	case a.purges.at == nil:
		return &seal.PurgeMark{}
	}
	m := *a.purges.at
	return &m
}

// followPurges applies the purges announced by the last poll and reports whether there were any.
func (a *Agent) followPurges(ctx context.Context) bool {
	a.work.Lock()
	p := &a.purges
	due := a.cfg.Purger != nil && p.end != "" && (p.at == nil || p.at.String() != p.end) &&
		(p.failures == 0 || !a.cfg.Now().Before(p.retry))
	p.end = ""
	a.work.Unlock()
	if !due {
		return false
	}
	did := false
	for more := true; more; {
		var moved bool
		var err error
		moved, more, err = a.purgeOnce(ctx)
		did = did || moved
		if ctx.Err() != nil {
			return did
		}
		a.work.Lock()
		if err != nil {
			p.failures++
			pause := a.backoff(p.failures)
			p.retry = a.cfg.Now().Add(pause)
			a.log.Error("could not apply purges; purged responses may be served until a retry succeeds", "error", err, "again_in", pause.Round(time.Second))
			more = false
		} else {
			p.failures = 0
		}
		failures := p.failures
		a.update(func(s *Status) { s.PurgeFailures = failures })
		if did && !more {
			a.reportAgain()
		}
		a.work.Unlock()
	}
	return did
}

// purgeOnce fetches and applies one batch of purges. It reports whether the position moved and
// whether more purges remain.
func (a *Agent) purgeOnce(ctx context.Context) (moved, more bool, err error) {
	a.work.Lock()
	after, served := a.purges.at, a.served
	a.work.Unlock()
	text, err := a.cfg.Purges.Purges(ctx, after)
	if err != nil {
		return false, false, err
	}
	st, err := seal.VerifyPurges(text, a.cfg.Keys, after)
	if err != nil {
		return false, false, err
	}
	if served != nil {
		// Reject statements from another platform that shares the key, or from a superseded epoch.
		if act := served.Activation(); st.Platform != act.Platform || st.Epoch < act.Epoch {
			return false, false, fmt.Errorf("rejected cache purges from another installation or from before a "+
				"database recovery: they are signed for epoch %d of platform %s, but this node serves epoch %d of %s",
				st.Epoch, st.Platform, act.Epoch, act.Platform)
		}
	}
	switch {
	case st.Floor:
		a.cfg.Purger.Floor(st.To.Sequence)
		if after != nil {
			a.log.Warn("this node missed purges and cleared its entire cache", "at", after.String(), "goes_on_at", st.To.String())
		}
	case len(st.Purges) > 0:
		if err := a.cfg.Purger.Purge(ctx, knownPurges(st.Purges)); err != nil {
			return false, false, fmt.Errorf("apply cache purges %d to %d: %w", st.Purges[0].Sequence, st.To.Sequence, err)
		}
	}
	if len(st.Purges) == 0 && !st.Floor {
		return false, false, nil
	}
	a.work.Lock()
	defer a.work.Unlock()
	a.purges.at = &st.To
	a.update(func(s *Status) {
		s.PurgesFollowed, s.PurgeSequence = true, st.To.Sequence
		s.Purges += uint64(len(st.Purges))
		if st.Floor {
			s.PurgeFloors++
		}
	})
	return true, st.More, nil
}

// knownPurges converts purges of unknown kinds, which a newer control plane may send, to whole-zone
// purges.
func knownPurges(ps []zone.Purge) []zone.Purge {
	for i := range ps {
		switch ps[i].Kind {
		case zone.PurgeURL, zone.PurgePrefix, zone.PurgeTag, zone.PurgeAll:
		default:
			ps[i].Kind, ps[i].Values = zone.PurgeAll, nil
		}
	}
	return ps
}

// checkPurges checks that Purger and Purges are both set or both nil.
func (c *Config) checkPurges() error {
	if (c.Purger == nil) != (c.Purges == nil) {
		return errors.New("node: Purger and Purges must be set together")
	}
	return nil
}

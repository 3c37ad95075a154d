package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// Harm that a bake may not roll back becomes a warning, which is stored with the bake.
//
// Say that a site moves at 12:00, and its probe fails from 12:25. The bake stores a warning, and raises the
// period in the nodes' terms, so that they still probe after 12:30. The origin is repaired at 13:00. Half a
// minute later the warning ends, and with it the bake. An undo would have ended both at once.

const (
	// calmTime is how long harm must be absent before its warning ends. It outlasts the time that a
	// restarted node needs to find the harm again.
	calmTime = 30 * time.Second
	// longestWarning limits the bake of a change that nobody repairs. Each node keeps the previous version
	// in memory for it, and reports every few seconds.
	longestWarning = 24 * time.Hour
)

// warningKey identifies a warning of one bake.
type warningKey struct{ zone, host, protection string }

func keyOf(w evidence.BakeWarning) warningKey { return warningKey{w.Zone, w.Host, w.Protection} }

func indexOf(all []evidence.BakeWarning, w evidence.BakeWarning) int {
	return slices.IndexFunc(all, func(other evidence.BakeWarning) bool { return keyOf(other) == keyOf(w) })
}

// nextWarnings returns the stored warnings with the new ones, and without those that have ended.
func (s *bake) nextWarnings(o *observed, results *RolloutEvidence) (next []evidence.BakeWarning) {
	if o.Terms.Done {
		return nil
	}
	status := results.Bake
	health := status.Health
	// The last report of a dead node would keep a warning up after the repair.
	reporting := slices.DeleteFunc(slices.Clone(o.members), func(m evidence.Member) bool { return m.Late })
	if len(reporting) < len(o.members) {
		health = o.assessBake(results, reporting)
	}
	found := s.warningsIn(health, o, results)
	// Silence is no recovery. But nodes of earlier releases never report after the period.
	awaitsReports := len(reporting) == 0 && o.readAt.Before(status.Until)

	calm := map[warningKey]time.Time{}
	for _, w := range status.Warnings {
		isReplaced := !evidence.WatchesHost(status, w.Zone, w.Host) || (w.Host != "" && o.dnsOnly[w.Zone])
		switch i := indexOf(found, w); {
		case isReplaced:
			continue
		case i >= 0:
			w.OnlyStrangers = w.OnlyStrangers && found[i].OnlyStrangers
		case !awaitsReports:
			since := cmp.Or(s.calmSince[keyOf(w)], o.readAt)
			calm[keyOf(w)] = since
			if o.readAt.Sub(since) >= calmTime {
				continue
			}
		}
		next = append(next, w)
	}
	s.calmSince = calm
	for _, w := range found {
		if indexOf(next, w) < 0 {
			next = append(next, w)
		}
	}
	return next
}

// warningsIn returns a warning for each harmful finding that causes no rollback.
func (s *bake) warningsIn(health *evidence.HealthAssessment, o *observed, results *RolloutEvidence) (found []evidence.BakeWarning) {
	for _, f := range health.Findings {
		if f.Verdict != verdict.Harmful {
			continue
		}
		w := evidence.BakeWarning{Host: evidence.HostOf(f), Since: o.readAt.UTC().Truncate(time.Second)}
		if s.isProtectionAtWork(f) {
			w.Protection, w.Example = f.Effect.Cause, f.Effect.Example
			w.OnlyStrangers = !o.refusesReturningClient(f)
		}
		for _, name := range s.watched(results.Bake) {
			rollsBack := w.Protection == "" && s.mayRollBack(o, results, name)
			if concerns(f, name) && !rollsBack {
				w.Zone = name
				w.Message = cmp.Or(evidence.HarmTo(name, []evidence.HealthFinding{f}), "a node is overloaded")
				found = append(found, w)
			}
		}
	}
	return found
}

// concerns reports whether f is about a zone, or about a whole node.
func concerns(f evidence.HealthFinding, zone string) bool { return f.Zone == "" || f.Zone == zone }

// refusesReturningClient reports whether the refusals of f have hit a client that had succeeded before.
func (o *observed) refusesReturningClient(f evidence.HealthFinding) bool {
	isReturning := func(d evidence.ChangedDecision) bool {
		return d.Cause == f.Effect.Cause && d.Returning != evidence.ClientCounts{}
	}
	for _, m := range o.members {
		for _, s := range cmp.Or(m.Report, new(NodeEvidence)).Subjects {
			if s.Host == f.Host && slices.ContainsFunc(s.After.Changed, isReturning) {
				return true
			}
		}
	}
	return false
}

// warnsOfFailures reports whether a bake must go on. The refusals of a working protection never end, so
// they do not count.
func warnsOfFailures(status *evidence.BakeStatus) bool {
	return slices.ContainsFunc(status.Warnings, func(w evidence.BakeWarning) bool { return w.Protection == "" })
}

// periodFor returns for how long after the confirmation the nodes must watch.
func (o *observed) periodFor(status *evidence.BakeStatus) time.Duration {
	if warnsOfFailures(status) {
		return longestWarning
	}
	return status.Until.Sub(o.rollout.DecidedAt)
}

package build

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file decides whether a preview is the plan that someone has reviewed.

// planHash identifies what a plan publishes, and how that can interrupt traffic. It covers both forms
// of each zone that changes, except for the record sets that are the same in both. So a plan that adds
// www keeps its hash when a DHCP server registers laptop, or when another zone is published.
func (s *Builder) planHash(pre *Preview) string {
	old := pre.Baseline()
	if old == nil {
		return hashOf(pre.Plan, pre.Snap.ContentHash())
	}
	before, _ := old.Changes(pre.Snap)
	after, _ := pre.Snap.Changes(old)
	whole := contentHashes{before.ContentHash(), after.ContentHash()}
	last := s.lastHashed.Load()
	if last == nil || last.whole != whole {
		last = &hashedEdit{whole, hashEdited(before, after)}
		s.lastHashed.Store(last)
	}
	return hashOf(pre.Plan, last.edited.before, last.edited.after)
}

type contentHashes struct{ before, after string }

// A hashedEdit is a result of hashEdited, which depends only on the content that whole identifies. A change
// is planned for its dry run and again at its turn, and each hash encodes both forms of its zones.
type hashedEdit struct{ whole, edited contentHashes }

// hashEdited hashes both forms of some zones without the record sets that they share.
func hashEdited(before, after *snapshot.Snapshot) contentHashes {
	var was, now []*zone.Zone
	for z := range before.Zones() {
		if next := after.Zone(z.ID); next != nil {
			a, b := withoutCommonSets(z, next)
			was, now = append(was, a), append(now, b)
		}
	}
	editedBefore, errBefore := snapshot.Of(was...)
	editedAfter, errAfter := snapshot.Of(now...)
	// A zone that only an earlier release accepts is hashed whole, so that a plan can still repair it.
	if errBefore == nil && errAfter == nil {
		before = before.Overlay(editedBefore, nil)
		after = after.Overlay(editedAfter, nil)
	}
	return contentHashes{before.ContentHash(), after.ContentHash()}
}

// withoutCommonSets returns two forms of a zone without the record sets that they share.
func withoutCommonSets(before, after *zone.Zone) (_, _ *zone.Zone) {
	edits := editedSets(before, after)
	before, after = new(*before), new(*after)
	before.Records, after.Records = nil, nil
	for _, e := range edits {
		before.Records = append(before.Records, e.Before.Records...)
		after.Records = append(after.Records, e.After.Records...)
	}
	return before, after
}

func editedSets(before, after *zone.Zone) []change.Edit {
	recordsOf := func(z *zone.Zone) *zone.Zone { return &zone.Zone{Name: z.Name, Records: z.Records} }
	edits, _ := change.Between(recordsOf(before), recordsOf(after)) // only objects can fail
	return edits
}

func hashOf(plan *snapshot.Plan, hashes ...any) string {
	h := blake3.New()
	fmt.Fprintln(h, hashes...)
	fmt.Fprintln(h, plan.Disruptive, Disruptions(plan.Zones))
	return fmt.Sprintf("%x", h.Sum(nil))
}

// Matches reports whether the preview is what a reviewer saw. expected may be empty.
func (pre *Preview) Matches(expected string) bool {
	return expected == "" || expected == pre.Plan.PlanHash || expected == pre.Snap.ContentHash()
}

// CurrentHash translates a hash that only folds of other record sets have outdated into one that pre
// matches. It returns any other hash as it is.
//
// A content hash also covers records that the plan leaves alone.
// Suppose that a plan adds www to version 7, and version 8 folds the lease of laptop. pre then adds www
// to version 8. Making the same edit in version 7 gives the content whose hash the reviewer has.
func (s *Builder) CurrentHash(ctx context.Context, pre *Preview, hash string) (string, error) {
	if pre.Matches(hash) {
		return hash, nil
	}
	isOutdated, err := s.searchBeforeFolds(ctx, pre.Saved, func(earlier *snapshot.Snapshot) bool {
		next := pre.rebasedOn(earlier)
		return next != nil && next.ContentHash() == hash
	})
	if !isOutdated {
		return hash, err
	}
	return pre.Snap.ContentHash(), nil
}

// rebasedOn makes the edits of pre in a version that differs from the live one only in records. It
// returns nil if the two differ in a record set that pre edits.
func (pre *Preview) rebasedOn(earlier *snapshot.Snapshot) *snapshot.Snapshot {
	var zones []*zone.Zone
	for _, was := range earlier.Delta(pre.Old).Changed {
		live, next := pre.Old.Zone(was.ID), pre.Snap.Zone(was.ID)
		if live == nil || next == nil {
			return nil
		}
		items, unfolded := change.ItemsOf(next), editedSets(live, was)
		for _, e := range unfolded {
			planned, _ := items.Get(e.Item) // only objects can fail
			if !planned.Equal(e.Before) {
				return nil
			}
		}
		rebased, _ := items.With(unfolded) // likewise
		zones = append(zones, rebased)
	}
	replaced, err := snapshot.Of(zones...)
	if err != nil {
		return nil // no reviewed plan had a malformed zone
	}
	return pre.Snap.Overlay(replaced, nil)
}

// CurrentGeneration returns the live generation if only folds have followed the given one. It returns
// any other generation as it is.
func (s *Builder) CurrentGeneration(ctx context.Context, saved *Saved, generation uint64) (uint64, error) {
	if generation == 0 || generation == saved.Platform.Generation {
		return generation, nil
	}
	rows, err := s.versionsBeforeFolds(ctx, saved)
	if slices.ContainsFunc(rows, func(row model.SnapshotRow) bool { return slices.Contains(row.Generations, generation) }) {
		return saved.Platform.Generation, err
	}
	return generation, err
}

// OnlyFoldedSince reports whether folds alone have changed a live zone since it had a change.ZoneHash.
func (s *Builder) OnlyFoldedSince(ctx context.Context, saved *Saved, id zone.ID, hash string) (bool, error) {
	return s.searchBeforeFolds(ctx, saved, func(earlier *snapshot.Snapshot) bool { return change.ZoneHash(earlier.Zone(id)) == hash })
}

// Any wrong hash starts a search of the versions before the latest folds. It ends at maxSearchedFolds, or
// once it has passed minSearchedFolds and their payloads add up to maxSearchedBytes.
const (
	minSearchedFolds = 2
	maxSearchedFolds = 200
	maxSearchedBytes = 2 << 20
)

// searchBeforeFolds reports whether any of versionsBeforeFolds matches.
func (s *Builder) searchBeforeFolds(ctx context.Context, saved *Saved, matches func(*snapshot.Snapshot) bool) (bool, error) {
	rows, err := s.versionsBeforeFolds(ctx, saved)
	if err != nil {
		return false, err
	}
	for _, row := range rows {
		v, err := s.versions.OpenRecent(ctx, row.Version)
		if _, pruned := errors.AsType[*model.TargetError](err); pruned {
			continue
		}
		if err != nil {
			return false, err
		}
		if matches(v.Snap) {
			return true, nil
		}
	}
	return false, nil
}

// versionsBeforeFolds returns the versions from which only folds lead to the live one, newest first.
func (s *Builder) versionsBeforeFolds(ctx context.Context, saved *Saved) (rows []model.SnapshotRow, _ error) {
	if saved.Live == nil || saved.Unverified != nil || saved.Recovering() {
		return nil, nil
	}
	oldest, err := s.SkipUpdates(ctx, saved.Live.Version)
	if err != nil {
		return nil, err
	}
	var size int64
	for row := *saved.Live; row.Version > oldest && len(rows) < maxSearchedFolds; {
		row, err = s.store.SnapshotByVersion(ctx, row.ParentVersion)
		if errors.Is(err, model.ErrNotFound) {
			break
		}
		if err != nil {
			return nil, err
		}
		size += row.Bytes
		if size > maxSearchedBytes && len(rows) >= minSearchedFolds {
			break
		}
		rows = append(rows, row)
	}
	return rows, nil
}

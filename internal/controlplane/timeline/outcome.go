package timeline

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// complete adds what has become of the entries of a page, and removes what the caller must not see.
func (r *reader) complete(ctx context.Context, entries []*Entry) error {
	if r.ids != nil && len(entries) > 0 {
		steps := []func(context.Context, []*Entry) error{r.addVersions, r.notePruning, r.noteOpenRollout, r.compareWithLive, r.conceal}
		for _, step := range steps {
			if err := step(ctx, entries); err != nil {
				return err
			}
		}
	}
	for _, e := range entries {
		e.CanUndo = r.canUndo(e)
	}
	return nil
}

// addVersions adds what the version of each entry did to the zone.
func (r *reader) addVersions(ctx context.Context, entries []*Entry) error {
	numbers := make([]uint64, len(entries))
	for i, e := range entries {
		numbers[i] = e.Version
	}
	found, err := r.store.ZoneVersionsAmong(ctx, r.ids, numbers)
	if err != nil {
		return err
	}
	versions := map[uint64]model.ZoneVersion{}
	for _, v := range found {
		versions[v.Version] = v
	}
	for _, e := range entries {
		if v, ok := versions[e.Version]; ok && e.Source != FromRollback {
			e.Previous, e.Action, e.Restores = v.ParentVersion, v.Action, v.RestoredFrom
		}
		if e.Restores == 0 {
			continue
		}
		// The target may be a version of other zones, which means nothing to this zone's readers.
		edit, err := build.LastEdit(ctx, r.store, r.ids, e.Restores)
		if err != nil {
			return err
		}
		if edit.Version != 0 {
			e.Restores = edit.Version
		}
	}
	return nil
}

// notePruning adds what remains of the two versions of each entry.
func (r *reader) notePruning(ctx context.Context, entries []*Entry) error {
	var numbers []uint64
	for _, e := range entries {
		numbers = append(numbers, e.Previous, e.Version)
	}
	stored, err := r.store.StoredVersions(ctx, numbers)
	for _, e := range entries {
		before, after := stored[e.Previous], stored[e.Version]
		e.Pruned, e.incomparable, e.versionBytes = after.Pruned, before.Pruned || after.Pruned, before.Bytes+after.Bytes
	}
	return err
}

// noteOpenRollout corrects the state of the version whose rollout has no outcome yet.
func (r *reader) noteOpenRollout(ctx context.Context, entries []*Entry) error {
	unpublished := func(e *Entry) bool { return e.Source == FromVersion && e.State != change.Published }
	if r.cohort == nil || !slices.ContainsFunc(entries, unpublished) {
		return nil
	}
	current, err := r.cohort.Current(ctx)
	if err != nil {
		return fmt.Errorf("reading the cohort: %w", err)
	}
	ro := current.Rollout
	if ro == nil || !ro.Open() {
		return nil
	}
	for _, e := range entries {
		if unpublished(e) && e.Version == ro.Version {
			e.State, e.Rollout = change.OnTrial, ro.ID
		}
	}
	return nil
}

// compareWithLive sets Live, and Undone for the entries that are not changes.
func (r *reader) compareWithLive(ctx context.Context, entries []*Entry) error {
	_, live, err := r.state.ReadLive(ctx)
	if err != nil || live == nil {
		return err
	}
	current, err := r.store.LastZoneVersion(ctx, r.ids, live.Version)
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return err
	}
	oldest := live.Version
	for _, e := range entries {
		if e.Source != FromChange {
			oldest = min(oldest, e.Version)
		}
	}
	branches, err := r.store.Branches(ctx, oldest)
	if err != nil {
		return err
	}
	inLive := ancestry(live.Version, branches)
	for _, e := range entries {
		switch {
		case e.State != change.Published:
		case e.Source == FromRollback && e.Previous > e.Version:
			e.Undone = inLive(e.Previous)
		case e.Source != FromChange:
			e.Undone = !inLive(e.Version)
		}
		inEffect := e.State == change.Published && !e.Undone
		e.Live = inEffect && e.Source != FromRollback && e.Version != 0 && e.Version == current.Version
	}
	return nil
}

// ancestry returns a function that reports whether a version is top or one of its ancestors. branches
// holds the parents of the versions that do not directly follow them.
func ancestry(top uint64, branches map[uint64]uint64) func(uint64) bool {
	type run struct{ oldest, newest uint64 }
	var runs []run
	for _, version := range slices.Backward(slices.Sorted(maps.Keys(branches))) {
		if version <= top {
			runs = append(runs, run{version, top})
			top = branches[version]
		}
	}
	runs = append(runs, run{1, top})
	return func(version uint64) bool {
		return slices.ContainsFunc(runs, func(r run) bool { return r.oldest <= version && version <= r.newest })
	}
}

// conceal hides from a tenant what versions and rollbacks may reveal of other workspaces. Without a
// change, nothing records for which workspace a message was written.
func (r *reader) conceal(ctx context.Context, entries []*Entry) error {
	if r.p.Operator {
		return nil
	}
	emailOf := func(e *Entry) string {
		email, _, _ := strings.Cut(e.Author, " ") // the issuer of a token may follow
		return email
	}
	others := slices.DeleteFunc(slices.Clone(entries), func(e *Entry) bool { return e.Source == FromChange })
	var emails []string
	for _, e := range others {
		emails = append(emails, emailOf(e))
	}
	users, err := r.store.Users(ctx, r.p.Workspace, emails)
	if err != nil {
		return err
	}
	for _, e := range others {
		e.Message, e.Rollout = "", ""
		switch isOperator, known := users[emailOf(e)]; {
		case e.Author == model.Actor(model.Principal{}):
		case isOperator || e.Source == FromRollback:
			e.Author = "operator"
		case known:
			e.Author = emailOf(e)
		default:
			e.Author = ""
		}
	}
	return nil
}

// canUndo reports whether to offer an undo. The undo checks the caller's rights itself, and a later
// edit of the same item can prevent it.
func (r *reader) canUndo(e *Entry) bool {
	if e.Change != nil && e.State == change.Queued {
		return e.Change.CanCancel(r.p)
	}
	published := e.State == change.Published && !e.Undone && e.Version != 0
	inEffect := published || e.State == change.OnTrial
	if e.Change == nil {
		return inEffect && r.p.Operator && !e.incomparable
	}
	return inEffect && model.MayPublish(r.p, model.TokenPublishRecords) == nil
}

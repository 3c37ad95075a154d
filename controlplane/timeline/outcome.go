package timeline

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// complete adds what has become of the versions of a page, and removes what the caller must not see.
func (r *reader) complete(ctx context.Context, entries []*Entry) error {
	if r.ids == nil || len(entries) == 0 {
		return nil
	}
	steps := []func(context.Context, []*Entry) error{r.addVersions, r.addEditors, r.notePruning, r.noteOpenRollout, r.conceal}
	for _, step := range steps {
		if err := step(ctx, entries); err != nil {
			return err
		}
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
			e.BuiltAt = v.CreatedAt
		}
		if e.Restores == 0 {
			continue
		}
		e.Undoes, err = r.targetOf(ctx, e)
		if err != nil {
			return err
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

// addEditors names the editors of this zone, where a change has those of all its zones.
func (r *reader) addEditors(ctx context.Context, entries []*Entry) error {
	numbers := make([]uint64, len(entries))
	for i, e := range entries {
		numbers[i] = e.Version
	}
	editors, err := r.editors.VersionEditors(ctx, r.ids, numbers)
	for _, e := range entries {
		publishesDrafts := e.Source == FromVersion || len(e.Editors) > 0
		if known, ok := editors[e.Version]; ok && publishesDrafts {
			e.Editors = known
		}
	}
	return err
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
	if !slices.ContainsFunc(entries, unpublished) {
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
		for _, editor := range e.Editors {
			emails = append(emails, model.HoldersOfActor(editor).User)
		}
	}
	users, err := r.store.Users(ctx, r.p.Workspace, slices.Compact(slices.Sorted(slices.Values(emails))))
	if err != nil {
		return err
	}
	for _, e := range others {
		e.Message, e.Rollout = "", ""
		// The zone may have belonged to another workspace.
		e.Editors = slices.DeleteFunc(slices.Clone(e.Editors), func(editor string) bool {
			_, known := users[model.HoldersOfActor(editor).User]
			return !known
		})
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

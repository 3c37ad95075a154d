package build

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/refused"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// A ZoneDraft divides what differs from a live zone into edits of items. It knows who made each, and
// which ones a review request holds.
type ZoneDraft struct {
	// IDs has two entries if the zone was deleted and created again. Its edits are then indivisible.
	IDs       []zone.ID
	Name      zone.Name
	Workspace string
	Edits     ItemEdits
	// Requests holds the open requests and the rejections in force, oldest first.
	Requests []model.PlanReview
	Revision int64 // of the last saved edit

	live, next *zone.Zone // as nodes serve them; either may be nil
	byItem     map[change.Item]*ItemEdit
}

// An ItemEdit is the edit of one item of a ZoneDraft.
type ItemEdit struct {
	change.Edit
	Editors   []model.DraftEdit // empty if they are unknown
	Rejection *model.PlanReview // nil unless it is rejected
}

// zoneItem is the item that creating or deleting a zone edits. Its value is the zone's ID.
var zoneItem = change.Item{Kind: model.ItemZone}

// IsZone reports whether e creates or deletes the zone.
func (e *ItemEdit) IsZone() bool { return e.Item == zoneItem }

// Key returns the model.DraftEdit.Item of e.
func (e *ItemEdit) Key() string {
	if e.IsZone() {
		return model.ItemZone
	}
	return change.KeyOf(e.Item)
}

// IsBy reports whether the user with this address is among the editors.
func (e *ItemEdit) IsBy(email string) bool {
	return slices.ContainsFunc(e.Editors, func(d model.DraftEdit) bool { return d.Holders.User == email })
}

// IsRejected reports whether a rejection of e is in force.
func (e *ItemEdit) IsRejected() bool { return e.Rejection != nil }

// LacksEditor reports whether the author of e is unknown.
func (e *ItemEdit) LacksEditor() bool { return len(e.Editors) == 0 }

// ItemEdits holds some edits of one ZoneDraft.
type ItemEdits []*ItemEdit

// Where returns the edits that match.
func (es ItemEdits) Where(matches func(*ItemEdit) bool) ItemEdits {
	return slices.DeleteFunc(slices.Clone(es), func(e *ItemEdit) bool { return !matches(e) })
}

// Without returns the edits that are not among the others.
func (es ItemEdits) Without(others ItemEdits) ItemEdits {
	excluded := map[*ItemEdit]bool{}
	for _, e := range others {
		excluded[e] = true
	}
	return es.Where(func(e *ItemEdit) bool { return !excluded[e] })
}

// Keys returns the key of each edit.
func (es ItemEdits) Keys() (keys []string) {
	for _, e := range es {
		keys = append(keys, e.Key())
	}
	return keys
}

// Users returns the sorted addresses of the editors.
func (es ItemEdits) Users() []string {
	users := map[string]bool{}
	for _, e := range es {
		for _, d := range e.Editors {
			users[d.Holders.User] = true
		}
	}
	return slices.Sorted(maps.Keys(users))
}

// shared returns the value of model.Draft.Shared.
func (es ItemEdits) shared() map[string][]string {
	editors := map[string][]string{}
	for _, e := range es {
		if users := (ItemEdits{e}).Users(); len(users) > 1 && !e.IsZone() {
			editors[e.Item.String()] = users
		}
	}
	return editors
}

// BySubject groups edits under the names that users know. For example, pool site-www and the
// record of www are both part of www.example.com.
func (d *ZoneDraft) BySubject(edits ItemEdits) map[string]ItemEdits {
	subjectOf := refused.Subjects(d.live, d.next)
	groups := map[string]ItemEdits{}
	for _, e := range edits {
		subject := "the zone itself"
		if !e.IsZone() {
			subject = subjectOf(e.Item)
		}
		groups[subject] = append(groups[subject], e)
	}
	return groups
}

// maxSubjects limits the subjects that a message names.
const maxSubjects = 3

// Describe names the subjects of some edits.
func (d *ZoneDraft) Describe(edits ItemEdits) string {
	subjects := slices.Sorted(maps.Keys(d.BySubject(edits)))
	return plural.FirstNames(subjects, maxSubjects)
}

// ID returns the ID that the zone has in a plan.
func (d *ZoneDraft) ID() zone.ID { return cmp.Or(d.next, d.live).ID }

// SavedDraft returns the saved edits of a workspace's zone, which may be deleted. The draft is empty if
// the zone is gone, and nil if it cannot be compared now.
func (s *Builder) SavedDraft(ctx context.Context, saved *Saved, workspace string, name zone.Name) (*ZoneDraft, error) {
	owners, err := s.store.ZonesNamed(ctx, name)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(owners, func(_ zone.ID, owner string) bool { return owner != workspace })
	ids := slices.Sorted(maps.Keys(owners))
	if saved.Unverified != nil || slices.ContainsFunc(ids, saved.lacksContent) {
		return nil, nil
	}
	drafts, err := s.zoneDrafts(ctx, saved, ids, saved.servedForm)
	if err != nil || len(drafts) == 0 {
		return &ZoneDraft{Name: name, Workspace: workspace}, err
	}
	return drafts[0], nil
}

func (r *Saved) lacksContent(id zone.ID) bool {
	_, known := r.savedZone(id)
	return !known
}

// servedForm returns a saved zone as nodes would serve it, or nil if it is deleted.
func (r *Saved) servedForm(id zone.ID) *zone.Zone {
	if z := r.Find(id).Zone; z != nil {
		return z.Served()
	}
	return nil
}

// zoneDrafts compares some live zones with the successors that next returns.
func (s *Builder) zoneDrafts(ctx context.Context, saved *Saved, ids []zone.ID, next func(zone.ID) *zone.Zone) (drafts []*ZoneDraft, _ error) {
	editors, err := s.drafts.DraftEdits(ctx, ids)
	if err != nil {
		return nil, err
	}
	requests, err := s.drafts.PlanReviews(ctx, ids)
	if err != nil {
		return nil, err
	}
	byName := map[[2]string]*ZoneDraft{}
	for _, id := range ids {
		was, now := model.ZoneIn(saved.Old, id), next(id)
		// An excluded zone has lost the right to its name. Its removal is not a user's edit.
		if (was == nil && now == nil) || saved.lacksContent(id) {
			continue
		}
		name, workspace := cmp.Or(now, was).Name, saved.Find(id).Workspace
		key := [2]string{workspace, name.String()}
		if byName[key] == nil {
			byName[key] = &ZoneDraft{Name: name, Workspace: workspace}
			drafts = append(drafts, byName[key])
		}
		d := byName[key]
		d.IDs = append(d.IDs, id)
		d.live = cmp.Or(was, d.live)
		d.next = cmp.Or(now, d.next)
		d.Requests = append(d.Requests, requests[id]...)
	}
	for _, d := range drafts {
		if err := d.compare(editors); err != nil {
			return nil, fmt.Errorf("comparing the saved edits of %s: %w", d.Name, err)
		}
	}
	return drafts, nil
}

// compare sets the edits of d.
func (d *ZoneDraft) compare(editors map[zone.ID][]model.DraftEdit) (err error) {
	var differences []change.Edit
	if d.next != nil {
		differences, err = change.Between(d.live, d.next)
		if err != nil {
			return err
		}
	}
	isOtherZone := !identityOf(d.live).Equal(identityOf(d.next))
	var founders []model.DraftEdit
	if isOtherZone {
		differences = append(differences, change.Edit{Item: zoneItem, Before: identityOf(d.live), After: identityOf(d.next)})
		for _, id := range d.IDs {
			founders = append(founders, indexEditors(editors[id]).of(model.ItemZone)...)
		}
	}
	index := indexEditors(editors[d.ID()])
	d.Revision = lastRevision(editors[d.ID()])
	d.byItem = map[change.Item]*ItemEdit{}
	for _, difference := range differences {
		e := &ItemEdit{Edit: difference}
		e.Editors = index.of(e.Key())
		if e.IsZone() || e.LacksEditor() { // deleting a zone also deletes its items
			e.Editors = founders
		}
		d.Edits = append(d.Edits, e)
		d.byItem[e.Item] = e
	}
	return d.markRejected()
}

func identityOf(z *zone.Zone) change.Value {
	if z == nil {
		return change.Value{}
	}
	return change.Value{Body: string(z.ID)}
}

// OnTrial returns the version that an open rollout is publishing, or nil.
func (s *Builder) OnTrial(ctx context.Context) (*snapshot.Snapshot, error) {
	ro, _, err := s.rollouts.InProgress(ctx)
	if err != nil || ro == nil {
		return nil, err
	}
	v, err := s.versions.OpenRecent(ctx, ro.Version)
	return v.Snap, err
}

// ChangedIn reports whether a version, which may be nil, changes the live value of one of the edits.
func (d *ZoneDraft) ChangedIn(version *snapshot.Snapshot, edits ItemEdits) bool {
	if version == nil {
		return false
	}
	var z *zone.Zone
	for _, id := range d.IDs {
		z = cmp.Or(z, version.Zone(id))
	}
	return slices.ContainsFunc(edits, func(e *ItemEdit) bool {
		v, err := valueIn(z, e.Item)
		return err != nil || !v.Equal(e.Before)
	})
}

func valueIn(z *zone.Zone, i change.Item) (change.Value, error) {
	if i == zoneItem {
		return identityOf(z), nil
	}
	return change.ItemsOf(z).Get(i)
}

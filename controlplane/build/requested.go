package build

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file finds the edits of review requests in a saved zone.
//
// A request stores digests of the old and the new value of each of its items. The values themselves
// stay in the saved zone. Suppose that Ann requests a new address for mail, while Bob has a draft of www:
//
//	Bob edits or publishes www      Both digests of mail still match, so the request stays open.
//	Anyone changes mail             One of them differs, so it is void.
//	Bob publishes the request       The plan is built with www at its live value.
//	Bob rejects the request         It also stores fingerprints of the edit. They still match if Ann
//	                                adds a second address, or discards the edit and saves it again.

// digestOf identifies a value as nodes serve it.
func digestOf(v change.Value) string {
	if !v.Exists() {
		return ""
	}
	text, _ := model.Encode(v) // it is part of a snapshot, which is encoded the same way
	return fmt.Sprintf("%.16x", blake3.Sum256(text))
}

func itemOf(r model.RequestedEdit) change.Item {
	return change.Item{Kind: r.Kind, Name: r.Name, Type: r.Type}
}

// Requested returns the form in which a request stores e.
func (e *ItemEdit) Requested() model.RequestedEdit {
	return model.RequestedEdit{Kind: e.Kind, Name: e.Name, Type: e.Type, Before: digestOf(e.Before), After: digestOf(e.After)}
}

// Pending returns the edits of an open request that are not live yet. needed holds those that it only
// depends on. ok is false if the request is void.
func (d *ZoneDraft) Pending(r model.PlanReview) (own, needed ItemEdits, ok bool) {
	for _, requested := range r.Edits {
		e := d.byItem[itemOf(requested)]
		if live, err := valueIn(d.live, itemOf(requested)); err == nil && digestOf(live) == requested.After {
			continue // another publication had it too
		}
		if e == nil || e.IsRejected() || digestOf(e.Before) != requested.Before || digestOf(e.After) != requested.After {
			return nil, nil, false
		}
		if requested.Needed {
			needed = append(needed, e)
		} else {
			own = append(own, e)
		}
	}
	return own, needed, len(own) == 0 || len(d.Inseparable(slices.Concat(own, needed))) == 0
}

// WhyVoid describes the edit that made a request void. by is its author, or empty if unknown.
func (d *ZoneDraft) WhyVoid(r model.PlanReview) (why, by string) {
	for _, requested := range r.Edits {
		item := itemOf(requested)
		live, err := valueIn(d.live, item)
		switch e := d.byItem[item]; {
		case err != nil, item == zoneItem, digestOf(live) == requested.After:
		case digestOf(live) != requested.Before:
			return "another value of " + item.String() + " was published", ""
		case e == nil:
			return "the edit of " + item.String() + " was discarded", ""
		case e.IsRejected():
			return "the edit of " + item.String() + " was rejected in another request", e.Rejection.DecidedBy
		case digestOf(e.After) != requested.After && !e.LacksEditor():
			last := slices.MaxFunc(e.Editors, func(a, b model.DraftEdit) int { return cmp.Compare(a.Revision, b.Revision) })
			return item.String() + " was edited again", last.Editor
		}
	}
	return "the zone has changed", ""
}

// Inseparable returns the other edits without which some cannot be published, even if they are valid.
func (d *ZoneDraft) Inseparable(some ItemEdits) ItemEdits {
	if len(d.IDs) > 1 {
		return d.Edits.Without(some)
	}
	return d.Edits.Without(some).Where((*ItemEdit).IsZone)
}

// Rejection returns what a request stores to keep some edits out of publications.
func (d *ZoneDraft) Rejection(rejected ItemEdits) (content model.RequestContent, _ error) {
	for _, e := range rejected {
		stored := e.Requested()
		before, after, err := d.sidesOf(e)
		if err != nil {
			return content, err
		}
		stored.Fingerprints, err = change.Fingerprints(before, after)
		if err != nil {
			return content, err
		}
		content.Edits = append(content.Edits, stored)
	}
	return content, nil
}

// sidesOf returns two zones that have only the item of e.
func (d *ZoneDraft) sidesOf(e *ItemEdit) (before, after *zone.Zone, _ error) {
	if e.IsZone() {
		return change.Sides(d.Name, nil)
	}
	return change.Sides(d.Name, []change.Edit{e.Edit})
}

// repeats reports whether e has any part of a rejected edit of its item.
func (d *ZoneDraft) repeats(e *ItemEdit, rejected model.RequestedEdit) (bool, error) {
	if digestOf(e.After) == rejected.After {
		return true, nil
	}
	before, after, err := d.sidesOf(e)
	if err != nil {
		return false, err
	}
	parts, err := change.EditsBetween(before, after)
	return len(parts.Rest(rejected.Fingerprints)) < len(rejected.Fingerprints), err
}

// markRejected links each edit to its newest rejection.
func (d *ZoneDraft) markRejected() (err error) {
	for i := range d.Requests {
		r := &d.Requests[i]
		if !r.Rejected {
			continue
		}
		if r.Whole {
			wasSaved := func(by model.DraftEdit) bool { return !by.Published && by.Revision <= r.Revision }
			r.RequestContent, err = d.Rejection(d.Edits.Where(func(e *ItemEdit) bool { return slices.ContainsFunc(e.Editors, wasSaved) }))
			if err != nil {
				return err
			}
		}
		for _, rejected := range r.Edits {
			e := d.byItem[itemOf(rejected)]
			if e == nil {
				continue
			}
			repeats, err := d.repeats(e, rejected)
			if err != nil {
				return err
			}
			if repeats {
				e.Rejection = r
			}
		}
	}
	return nil
}

// RejectedBy returns the edits that the rejection of a request keeps out.
func (d *ZoneDraft) RejectedBy(request string) ItemEdits {
	return d.Edits.Where(func(e *ItemEdit) bool { return e.IsRejected() && e.Rejection.ID == request })
}

// IsRevised reports whether an item of a rejected request has been edited or dropped since.
func (d *ZoneDraft) IsRevised(r model.PlanReview) bool {
	return slices.ContainsFunc(r.Edits, func(rejected model.RequestedEdit) bool {
		e := d.byItem[itemOf(rejected)]
		return e == nil || digestOf(e.After) != rejected.After
	})
}

// Lift returns what remains of the rejection r once some edits are requested again.
func (d *ZoneDraft) Lift(r model.PlanReview, requested ItemEdits) (rest model.RequestContent, err error) {
	again := map[change.Item]*ItemEdit{}
	for _, e := range requested {
		again[e.Item] = e
	}
	for _, rejected := range r.Edits {
		lifted := false
		if e := again[itemOf(rejected)]; e != nil {
			lifted, err = d.repeats(e, rejected)
			if err != nil {
				return rest, err
			}
		}
		if !lifted {
			rest.Edits = append(rest.Edits, rejected)
		}
	}
	return rest, nil
}

// describeRejection names the edits that r keeps out, and the reason.
func (d *ZoneDraft) describeRejection(r *model.PlanReview) string {
	text := fmt.Sprintf("the saved edit of %s, which %s rejected", d.Describe(d.RejectedBy(r.ID)), r.DecidedBy)
	if r.Reason != "" {
		text += fmt.Sprintf(" (%.200q)", r.Reason)
	}
	return text
}

// Rejections is what admission must know about the rejections of a plan's zones.
type Rejections struct {
	// Reasons holds the refusal for each zone that has a rejected edit.
	Reasons map[zone.ID]*change.Reason
	// Checked is as in model.Credits.
	Checked map[zone.ID][]string
}

// FindRejected looks for rejected edits in what pre would publish, where review is required.
func (s *Builder) FindRejected(ctx context.Context, pre *Preview) (Rejections, error) {
	if !pre.AnyReview() {
		return Rejections{}, nil
	}
	ids := slices.Sorted(maps.Keys(ChangedIDs(pre.Old, pre.Snap)))
	ids = slices.DeleteFunc(ids, func(id zone.ID) bool { return !pre.NeedsReview(id) })
	drafts, err := s.zoneDrafts(ctx, pre.Saved, ids, pre.Snap.Zone)
	found := Rejections{Reasons: map[zone.ID]*change.Reason{}, Checked: map[zone.ID][]string{}}
	for _, d := range drafts {
		var checked []string
		for _, r := range d.Requests {
			if r.Rejected {
				checked = append(checked, r.ID)
			}
		}
		found.Checked[d.ID()] = checked
		if rejected := d.Edits.Where((*ItemEdit).IsRejected); len(rejected) > 0 {
			why := change.Because(change.CodeReview, "the plan of %s has %s", d.Name, d.describeRejection(rejected[0].Rejection))
			fix := "apply again, which leaves it out"
			if pre.Unverified != nil {
				fix = "the live version cannot be read, so take the edit back by hand, or run gdn review require off"
			}
			found.Reasons[d.ID()] = change.WithFix(why, "%s", fix)
		}
	}
	return found, err
}

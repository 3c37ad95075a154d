package publish

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/exposure"
	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/refused"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file checks operations that are published alone against the saved edits that they leave behind.
// For example, Ann saves a rule that admits only the office to hr.example.com. Bob then adds that site
// alone. The two edits share no item, but the site would be public until Ann publishes her rule.
//
// The checks run in the dry run, and again at the change's turn. Leftovers of rollbacks refuse nothing.

// runAlone is like change.Zone.RunOps, with those checks.
func (m *merger) runAlone(ctx context.Context, z *change.Zone, c *change.Change, content *change.ZoneContent) error {
	live := servedOrNil(z.Live)
	editors, err := m.builder.OtherEditors(ctx, []zone.ID{z.Ref.ID}, "")
	if err != nil {
		return err
	}
	if err := RunBesideDrafts(z, content, editors); err != nil {
		return err
	}
	return m.checkPlannedProtections(ctx, c, content, live, z.Live.Served())
}

// RunBesideDrafts runs operations on z, or returns the *change.Reason why they cannot go live without its
// drafts. editors names the authors of those, by change.KeyOf.
func RunBesideDrafts(z *change.Zone, content *change.ZoneContent, editors map[string][]string) error {
	rest := leftBehind{live: servedOrNil(z.Live), savedBefore: z.Saved, editors: editors}
	// This leaves a conflicting draft in the saved zone, so that the checks can see it.
	if err := z.RunAccepted(content); err != nil {
		return err
	}
	drafts, leftovers, err := z.Unpublished()
	if err != nil || len(drafts)+len(leftovers) == 0 {
		return err
	}
	intended, err := change.ItemsOf(z.Saved).With(change.Inverse(leftovers))
	if err != nil {
		return err
	}
	rest.next = z.Live.Served()
	rest.saved = intended.Served()
	rest.drafts = drafts
	if len(drafts) > 0 {
		if why := rest.whyNeeded(content); why != nil {
			return why
		}
	}
	return rest.keepProtected(z, content, leftovers)
}

func servedOrNil(z *zone.Zone) *zone.Zone {
	if z == nil {
		return nil
	}
	return z.Served()
}

// leftBehind holds the drafts that stay unpublished when next replaces live, which may be nil.
type leftBehind struct {
	live, next *zone.Zone
	// saved is next with the drafts. savedBefore is the saved zone that the operations found.
	saved, savedBefore *zone.Zone
	drafts             []change.Edit
	editors            map[string][]string // by change.KeyOf
}

// whyNeeded returns why the operations of content cannot go live without the drafts, or nil.
func (l leftBehind) whyNeeded(content *change.ZoneContent) *change.Reason {
	edited := map[change.Item]bool{}
	for _, e := range content.Edits {
		edited[e.Item] = true
	}
	var all, conflicts []change.Item
	for _, e := range l.drafts {
		all = append(all, e.Item)
		if edited[e.Item] {
			conflicts = append(conflicts, e.Item)
		}
	}
	if l.live == nil {
		return change.Because(change.CodeUnpublished, "zone %s is not published yet, and would go live without %s", l.next.Name, l.describe(all))
	}
	if conflicts == nil {
		exposed, needed := build.UnprotectedPart(l.saved, l.live, l.next)
		if needed == nil { // no single item provides the protection
			needed = all
		}
		return l.whyExposed(exposed, needed)
	}
	// The way out of a conflict is a discard, which must not take the password from a new origin.
	if why := l.whyExposed(exposure.Returned(l.saved, l.live, l.next), conflicts); why != nil {
		return why
	}
	why := change.Because(change.CodeDraft, "this edit conflicts with %s", l.describe(conflicts))
	return l.withDiscard(why, subjectsOf(conflicts, l.live, l.savedBefore))
}

// withDiscard offers to drop the saved edits of some parts, and of the sites that they protect.
func (l leftBehind) withDiscard(why *change.Reason, parts []string) *change.Reason {
	why.Drafts = refused.SafeDiscard(l.live, l.savedBefore.Served(), parts)
	if len(why.Drafts) == 0 {
		return why
	}
	return change.WithFix(why, "%s", remedy.DropDraft.Run(remedy.DiscardCommand(l.next.Name.String(), why.Drafts...)))
}

// keepProtected ensures that leftovers open nothing in the saved zone. For example, a trial
// reverts a private origin with its password. A new header then replaces the load balancer with that
// password, so the next apply would publish the origin alone. The other leftovers therefore go too.
func (l leftBehind) keepProtected(z *change.Zone, content *change.ZoneContent, leftovers []change.Edit) error {
	replaced, err := replacedLeftovers(l.live, content)
	if err != nil || len(replaced)+len(leftovers) == 0 {
		return err
	}
	if len(refused.Unprotected(l.next, l.savedBefore, z.Saved)) == 0 {
		return nil
	}
	drops := slices.DeleteFunc(change.Inverse(leftovers), func(e change.Edit) bool { return !e.AffectsHTTP() })
	content.Saves = append(content.Saves, drops...)
	z.Saved, err = change.ItemsOf(z.Saved).With(drops)
	if err != nil {
		return err
	}
	var relying []change.Item
	for _, e := range l.drafts {
		if e.AffectsHTTP() {
			relying = append(relying, e.Item)
		}
	}
	lost := refused.Unprotected(l.next, l.savedBefore, z.Saved)
	if len(lost) == 0 || len(relying) == 0 || len(replaced) == 0 {
		return nil
	}
	why := change.Because(change.CodeDraft, "this edit replaces %s, which was rolled back, but which %s needs", lost.Names(), l.describe(relying))
	return l.withDiscard(why, subjectsOf(relying, l.live, l.savedBefore))
}

// replacedLeftovers returns the saves of resolved operations that overwrite a value which was not live.
func replacedLeftovers(live *zone.Zone, content *change.ZoneContent) (replaced []change.Edit, _ error) {
	for _, save := range content.Saves {
		was, err := change.ItemsOf(live).Get(save.Item)
		if err != nil {
			return nil, err
		}
		if !save.ServesAs(save.Before, was) && !save.ServesAs(save.Before, save.After) {
			replaced = append(replaced, save)
		}
	}
	return replaced, nil
}

func (l leftBehind) whyExposed(exposed exposure.Findings, needed []change.Item) *change.Reason {
	if len(exposed) == 0 {
		return nil
	}
	why := change.Because(change.CodeExposure, "published without %s, this edit would serve pages without %s", l.describe(needed), exposed.Names())
	return change.WithFix(why, "have its editor publish that protection first, or discard it if no page needs it")
}

// describe names some drafts, as in "the saved edit of www.example.com by ann@example.com".
func (l leftBehind) describe(items []change.Item) string {
	text := "the saved edit of " + change.FirstNames(subjectsOf(items, l.live, l.saved))
	editors := slices.Clone(l.editors[model.ItemAll])
	for _, item := range items {
		editors = append(editors, l.editors[change.KeyOf(item)]...)
	}
	if len(editors) == 0 {
		return text
	}
	slices.Sort(editors)
	return text + " by " + change.FirstNames(slices.Compact(editors))
}

// subjectsOf names the sites, record sets and objects that the items belong to.
func subjectsOf(items []change.Item, live, saved *zone.Zone) (subjects []string) {
	subjectOf := refused.Subjects(live, saved)
	for _, item := range items {
		subjects = append(subjects, subjectOf(item))
	}
	slices.Sort(subjects)
	return slices.Compact(subjects)
}

// checkPlannedProtections refuses a new backend if a protection that it was planned behind has been
// lifted since. Preconditions do not find that, because a rule is another item than a site.
func (m *merger) checkPlannedProtections(ctx context.Context, c *change.Change, content *change.ZoneContent, live, next *zone.Zone) error {
	if content.Base == "" || content.Base == change.ZoneHash(live) || !exposure.GainsBackend(live, next) {
		return nil
	}
	reference, err := m.open(ctx, c.Reference)
	if err != nil {
		return err
	}
	planned, err := change.ItemsOf(reference.Zone(next.ID)).With(content.Edits)
	if err != nil {
		return err
	}
	if lost := exposure.Returned(planned.Served(), live, next); len(lost) > 0 {
		why := change.Because(change.CodeExposure, "the edit was planned behind %s, which has been lifted since", lost.Names())
		return change.WithFix(why, "restore that protection first, or repeat the edit if its pages may be public")
	}
	return nil
}

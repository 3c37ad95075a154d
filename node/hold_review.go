package node

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/node/internal/edits"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// beginHold applies a new hold of one change to a.home. It refuses one that a zone cannot take.
func (a *Agent) beginHold(h *hold) (*hold, error) {
	h = h.stepTo(a.home, func(e *edits.Zone, _ heldZone, published *zone.Zone) (edits.Reverted, error) {
		return e.Begin(published, a.home.Snapshot())
	})
	for _, name := range h.zoneNames() {
		z := h.zones[name]
		cause := z.behind
		if _, expired := z.WithoutExpired(a.cfg.Now()); expired != nil {
			cause = fmt.Errorf("the earlier certificate of %s has expired", expired[0])
		}
		// The directory was public before, but the application has since kept its logs and backups there.
		if roots := exposure.Opened(z.Published, z.Held).OfUnlistedFiles().Where(exposure.Finding.IsGone); len(roots) > 0 {
			cause = fmt.Errorf("it would serve a PHP application as plain files, without %s", roots.Names())
		}
		if cause != nil {
			return nil, fmt.Errorf("cannot take back v%d in %s: %w; nothing was changed. %s", h.over.Version, name, cause, a.alternativeTo(h))
		}
	}
	return h, a.compose(h)
}

func (h *hold) zoneNames() []zone.Name {
	return slices.SortedFunc(maps.Keys(h.zones), zone.Name.Compare)
}

// alternativeTo returns the advice for an administrator whose hold was refused.
func (a *Agent) alternativeTo(refused *hold) string {
	const repair = "Publish a repair once the control plane is back"
	version := refused.on.Activation().Version
	whole, err := a.holdOnVersion(version)
	if err != nil || whole.content.ContentHash() == a.home.Activation().ContentHash {
		return repair
	}
	cost := "it lifts no protection"
	if lifted := a.liftedBy(whole); len(lifted) > 0 {
		cost = strings.Join(lifted.Clauses(), "; ")
	}
	return fmt.Sprintf("%s, or take back all changes after v%d in all zones (%s): gdn node hold --version %[2]d", repair, version, cost)
}

// liftedBy returns the protections that the node has, or would have without a hold, and lacks under
// next, which may be nil.
func (a *Agent) liftedBy(next *hold) exposure.Findings {
	content := a.contentUnder(next)
	lifted := openedBetween(a.contentUnder(a.hold), content)
	if a.hold != nil && next != a.hold {
		// A site that waits behind the current hold may arrive with the next one.
		lifted = append(lifted, openedBetween(a.served.Snapshot(), content).Except(lifted)...)
	}
	return lifted
}

func openedBetween(was, now *snapshot.Snapshot) (opened exposure.Findings) {
	earlier := map[zone.Name]*zone.Zone{}
	for _, z := range was.Delta(now).Changed {
		earlier[z.Name] = z
	}
	for _, z := range now.Delta(was).Changed {
		opened = append(opened, exposure.Opened(earlier[z.Name], z)...)
	}
	return opened
}

// review adds to res what the administrator must know before next, which may be nil, takes effect.
func (a *Agent) review(res *HoldResult, next *hold) {
	for _, f := range a.liftedBy(next) { // each host has a line, because the administrator decides on all
		res.Lifts = append(res.Lifts, f.String())
	}
	slices.Sort(res.Lifts)
	res.Lifts = slices.Compact(res.Lifts)
	if next == nil {
		return
	}
	res.Serves = nodeproto.DescribeHold(a.reportOf(next))
	for _, name := range next.zoneNames() {
		for _, text := range next.edits[name].Replaced(next.zones[name].Published) {
			res.Replaced = append(res.Replaced, name.String()+": "+text)
		}
	}
}

package gitops

import (
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// MassRemovalPercent is the share of a zone's records that a sync may remove without
// Options.YesDelete. It protects against truncated files.
const MassRemovalPercent = 30

// The causes for which a sync is refused without consent to its removals.
var (
	ErrPruneRequired = errors.New("the sync would remove records or objects")
	ErrMassRemoval   = fmt.Errorf("this removes more than %d%% of a zone's records", MassRemovalPercent)
)

// Options controls a sync.
type Options struct {
	DryRun    bool
	Prune     bool // allow removals, and delete zones that have no file
	YesDelete bool // allow mass removals
	// Expected, if not nil, holds the fingerprints of the reviewed plan by zone name.
	Expected map[string]string
	// KeepZones stops Prune from deleting the zones that have no file.
	KeepZones bool
	// Accept holds the IDs of the intended effects.
	Accept []string
}

// Plan holds the changes of a sync.
type Plan struct {
	Zones   []*Diff
	Ignored []string // zones that have no file and are not pruned
	// Warnings names the record sets of dynamic updates that the files would overwrite.
	Warnings []plan.Problem
	// Effects holds what needs consent whatever the traffic: the removals that the options do not allow,
	// and the reversals of what was edited since the last sync.
	Effects []evidence.ImpactEffect
	// MovesBase means that the files differ from those of the last sync in an object that was edited since.
	// The sync then has something to record, even without edits.
	MovesBase bool
}

// Fingerprints returns the value of Options.Expected that allows only the changes of p.
func (p *Plan) Fingerprints() map[string]string {
	all := map[string]string{}
	for _, z := range p.Zones {
		all[z.Zone] = z.Fingerprint
	}
	return all
}

// MassRemoval reports whether the diff removes more than MassRemovalPercent of the zone's records.
func (z *Diff) MassRemoval() bool { return z.Removed*100 > z.Records*MassRemovalPercent }

// Blocked returns the zones whose changes need Prune or YesDelete, if o lacks that option.
func (p *Plan) Blocked(o Options) (needPrune, needYesDelete []string) {
	for _, z := range p.Zones {
		if z.NeedsPrune && !o.Prune {
			needPrune = append(needPrune, z.Zone)
		}
		if z.MassRemoval() && !o.YesDelete {
			needYesDelete = append(needYesDelete, z.Zone)
		}
	}
	return needPrune, needYesDelete
}

// ChangedSince returns a zone whose changes are not among those expected. A nil map allows any
// change. An expected zone that already matches its file is not a conflict, so retries are safe.
func (p *Plan) ChangedSince(expected map[string]string) (zone string, changed bool) {
	for _, z := range p.Zones {
		if expected != nil && expected[z.Zone] != z.Fingerprint {
			return z.Zone, true
		}
	}
	return "", false
}

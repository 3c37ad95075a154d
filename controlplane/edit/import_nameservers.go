package edit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/zone"
)

// assignNameServers replaces the old provider's NS records in the file. If the platform has no name
// servers, it returns a warning about them instead.
func (r *importRun) assignNameServers(ctx context.Context, have []model.RecordRow) ([]model.Problem, error) {
	apex := r.zone.Name
	platform, err := r.zones.nameServers.Get(ctx)
	if err != nil {
		return nil, err
	}
	var saved []zone.Record
	for _, row := range have {
		if isApexNS(row.Record, apex) {
			saved = append(saved, row.Record)
		}
	}
	if len(platform) == 0 {
		return r.warnOfNameServers(targetsOf(saved)), nil
	}
	wanted := saved
	if saved == nil {
		wanted = nsRecords(apex, platform)
	}
	listed := targetsOf(apexNS(r.file.Records, apex))
	accepted := slices.Concat(platform, targetsOf(saved))
	switch {
	case slices.ContainsFunc(listed, func(name string) bool { return slices.Contains(accepted, name) }):
		// The file was written for this platform, so its other name servers are secondaries.
	case len(r.file.Records) == 0:
		// It must still get the warning about an empty file.
	case listed == nil && saved != nil && !r.options.Replace:
		// The import does not touch the zone's NS records.
	default:
		r.replaceNameServers(listed, wanted)
	}
	return nil, nil
}

// replaceNameServers makes wanted the file's apex NS records. listed has the targets that it had.
func (r *importRun) replaceNameServers(listed []string, wanted []zone.Record) {
	file, kept := r.file, 0
	for i, record := range file.Records {
		if !isApexNS(record, r.zone.Name) {
			file.Records[kept], file.Lines[kept] = record, file.Lines[i]
			kept++
		}
	}
	file.Records = append(file.Records[:kept], wanted...)
	file.Lines = append(file.Lines[:kept], make([]int, len(wanted))...)

	names := strings.Join(targetsOf(wanted), ", ")
	if listed == nil {
		file.Notes = append(file.Notes, "the file has no NS records for the apex; the zone's name servers are "+names)
		return
	}
	file.Notes = append(file.Notes, fmt.Sprintf("replaced the file's name servers (%s) with %s", plural.FirstNames(listed, maxNameServers), names))
	if file.SOA != nil {
		file.SOA.MName = zone.Name{} // it named the old provider, and now follows the NS records
	}
}

// warnOfNameServers reports the apex NS records that the file adds for servers outside the zone.
func (r *importRun) warnOfNameServers(saved []string) []model.Problem {
	apex := r.zone.Name
	var added []string
	line := 0
	for i, record := range r.file.Records {
		if !isApexNS(record, apex) || record.Target().Under(apex) || slices.Contains(saved, record.Content) {
			continue
		}
		if added == nil {
			line = r.file.Lines[i]
		}
		added = append(added, record.Content)
	}
	if added == nil {
		return nil
	}
	imported := model.Problem{Zone: apex.String(), Code: "ns_imported", Line: line, Message: "the NS records name " + plural.FirstNames(added, maxNameServers)}
	return []model.Problem{model.WithFix(imported, fmt.Sprintf("if that is the old provider, name the nodes with gdn record set %s @ NS NAME...", apex))}
}

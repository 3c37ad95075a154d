package snapshot

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/mailpolicy"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// The plan warns if a zone loses more than massLossPercent of its records and more than
// massLossRecords in total.
const (
	massLossPercent = 30
	massLossRecords = 10
)

// records adds the lines of a record set. A new TTL or flag appears as one changed line. New content
// appears as a removal and an addition.
func (d *zoneDiff) records(edits zonediff.Edits) {
	for len(edits) > 0 {
		before, existed := edits[0].Before.(zone.Record)
		after, exists := edits[0].After.(zone.Record)
		ofRecord := edits.OfFirstRecord()
		edits = edits[len(ofRecord):]
		switch {
		case !exists:
			d.lost++
			d.record("-", &before, timing(&before), disruptive(kindDNS, d.served().classify(&before, removed), removed))
		case !existed:
			d.recordAdded(&after)
		default:
			mark := slices.ContainsFunc(ofRecord, func(e zonediff.Edit) bool { return disruptive(kindDNS, e.Path[1], changed) })
			d.add(kindDNS, mark, "~ "+ofRecord.ChangedRecordLine())
		}
	}
}

func (d *zoneDiff) recordAdded(r *zone.Record) {
	rest, mark := timing(r), disruptive(kindDNS, d.served().classify(r, added), added)
	if d.served().switchesProxying(r) {
		rest += "  (the name was " + proxied(!r.Proxied) + ")"
		mark = mark || disruptive(kindDNS, "proxied", changed)
	}
	d.record("+", r, rest, mark)
}

func (d *zoneDiff) served() *servedNames {
	if d.names == nil {
		d.names = indexNames(d.old, d.new)
	}
	return d.names
}

func (d *zoneDiff) warnOfMassLoss() {
	if all := len(d.old.Records); d.lost > massLossRecords && d.lost*100 > massLossPercent*all {
		d.Warning = fmt.Sprintf("loses %d of %s; check that this is not a failed import", d.lost, plural.Count(all, "record"))
	}
}

// mailWarnings points out the loss of SPF, DKIM and DMARC records, whose lines look like those of any
// other TXT record.
func mailWarnings(old, new *zone.Zone) (warnings []Problem) {
	for _, c := range mailpolicy.Compare(old, new, nil) {
		if c.Outcome == mailpolicy.Invalidated {
			continue // the build warns of every invalid policy
		}
		warnings = append(warnings, Problem{
			Zone: new.Name, ID: new.ID, Object: "record " + c.Name.String() + " TXT", Code: "mail_policy_changed",
			Message: fmt.Sprintf("the %s %s; check that this is intended, because it affects mail delivery", c.Policy, c.Outcome),
		})
	}
	return warnings
}

func (d *zoneDiff) record(sign string, r *zone.Record, rest string, disruptive bool) {
	d.add(kindDNS, disruptive, sign+" "+zonediff.RecordLine(r, rest))
}

func timing(r *zone.Record) string {
	t := "ttl " + strconv.Itoa(int(r.EffectiveTTL()))
	if r.Proxied {
		t += "  proxied"
	}
	return t
}

func proxied(p bool) string {
	if p {
		return "proxied"
	}
	return "not proxied"
}

package status

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// ZoneKey returns the page key of a zone. It includes the ID, because a deleted zone and its
// replacement share a name.
func ZoneKey(z model.ZoneState) string { return z.Name.String() + " " + string(z.ID) }

// firstZones collects the first zones in the order of ZoneKey, without sorting the others.
type firstZones struct {
	limit int // 0 for all
	after zonePosition
	last  *zonePosition // not nil once limit zones are known up to it
	zones []surveyedZone
	added int
}

// zonePosition holds the parts of a ZoneKey.
type zonePosition struct{ name, id string }

func positionOf(z *surveyedZone) zonePosition { return zonePosition{z.Name.String(), string(z.ID)} }

func (p zonePosition) compare(other zonePosition) int {
	if byName := strings.Compare(p.name, other.name); byName != 0 {
		return byName
	}
	return strings.Compare(p.id, other.id)
}

// pageOfZones implements Search.Page.
func pageOfZones(p model.Page) *firstZones {
	name, id, _ := strings.Cut(p.After, " ")
	f := &firstZones{after: zonePosition{name, id}}
	if p.Limit > 0 {
		f.limit = p.Limit + 1
	}
	return f
}

func (f *firstZones) add(z *surveyedZone) {
	f.added++
	at := positionOf(z)
	tooLate := f.last != nil && at.compare(*f.last) > 0
	if tooLate || at.compare(f.after) <= 0 {
		return
	}
	f.zones = append(f.zones, *z)
	if len(f.zones) == 2*f.limit {
		f.zones = f.sorted()
		f.last = new(positionOf(&f.zones[f.limit-1]))
	}
}

func (f *firstZones) sorted() []surveyedZone {
	slices.SortFunc(f.zones, func(a, b surveyedZone) int { return positionOf(&a).compare(positionOf(&b)) })
	if f.limit == 0 {
		return f.zones
	}
	return f.zones[:min(len(f.zones), f.limit)]
}

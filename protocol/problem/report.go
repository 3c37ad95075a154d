package problem

import (
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

// The limits of a Report.
const (
	MaxPerZone = 20
	MaxTotal   = 500 // problems, regressions, openings and overlaps
	// MaxBytes is more than MaxTotal problems need in JSON, in which a text can double in size.
	MaxBytes = MaxTotal * (7*2*MaxText + 300)
)

// Heartbeat is the time after which a node sends an unchanged report again. A report expires after
// two missed heartbeats, as when the node is replaced by a release that sends none.
const (
	Heartbeat = 5 * time.Minute
	Lifetime  = 2*Heartbeat + time.Minute
)

// Report holds all current problems of a node. It replaces the node's previous report.
type Report struct {
	At           time.Time        `json:"at" doc:"The node's clock."`
	Listen       Listen           `json:"listen,omitzero" doc:"The addresses on which the node listens."`
	Zones        map[string]Share `json:"zones,omitempty" doc:"The problems, by zone ID. A report has at most 500."`
	OmittedZones int              `json:"omitted_zones,omitzero" doc:"The number of zones whose problems did not fit."`
	Limits       []Reached        `json:"limits,omitempty" doc:"Up to 16 limits that the node has reached within the last 30 seconds."`
}

// Listen holds the listen addresses of a node. One that is turned off is empty.
type Listen struct {
	DNS   string `json:"dns,omitempty" doc:"The address and port for DNS."`
	HTTP  string `json:"http,omitempty" doc:"The address and port for HTTP."`
	HTTPS string `json:"https,omitempty" doc:"The address and port for HTTPS."`
}

// Share is one zone's part of a Report.
type Share struct {
	Problems []Problem `json:"problems" doc:"Up to 20 problems."`
	Omitted  int       `json:"omitted,omitzero" doc:"The number of further problems."`
	// Regressions are not problems of an object, and so do not make a zone count as failing.
	Regressions []Regression `json:"regressions,omitempty" doc:"Up to 8 kinds of request that fail since a change."`
	Overlaps    []Overlap    `json:"overlaps,omitempty" doc:"The previous releases whose assets are still served."`
	Openings    []Opening    `json:"openings,omitempty" doc:"Up to 20 URLs that were refused, and are served to anyone since a change."`
}

// size returns the number of problems, regressions and openings of s that can be reported.
func (s Share) size() int {
	return min(len(s.Problems), MaxPerZone) + min(len(s.Regressions), MaxRegressions) + min(len(s.Openings), MaxPerZone)
}

// Add adds a problem of a zone.
func (r *Report) Add(zoneID string, p Problem) {
	r.edit(zoneID, func(s *Share) { s.Problems = append(s.Problems, p) })
}

// AddRegression adds a regression of a zone.
func (r *Report) AddRegression(zoneID string, found Regression) {
	r.edit(zoneID, func(s *Share) { s.Regressions = append(s.Regressions, found) })
}

// AddOpening adds an opening of a zone, unless the report has one for its URL.
func (r *Report) AddOpening(zoneID string, o Opening) {
	if !slices.ContainsFunc(r.Zones[zoneID].Openings, func(known Opening) bool { return known.compare(o) == 0 }) {
		r.edit(zoneID, func(s *Share) { s.Openings = append(s.Openings, o) })
	}
}

func (r *Report) edit(zoneID string, change func(*Share)) {
	if r.Zones == nil {
		r.Zones = map[string]Share{}
	}
	s := r.Zones[zoneID]
	change(&s)
	r.Zones[zoneID] = s
}

// Limit sorts and cleans the problems, and drops those that exceed the limits. Workspaces take
// turns, and so do their zones, so that one cannot hide the problems of another. owners may be nil.
func (r *Report) Limit(owners *fair.Owners) {
	r.Limits = cleanLimits(r.Limits)
	ids, kept := slices.Sorted(maps.Keys(r.Zones)), map[string]int{}
	var turns []string // a zone's ID for each of its items
	for turn := range 2*MaxPerZone + MaxRegressions {
		for _, id := range ids {
			if turn < r.Zones[id].size() {
				turns = append(turns, id)
			}
		}
	}
	if len(turns) > MaxTotal {
		fair.Interleave(turns, func(id string) fair.Owner { return owners.Of(zone.ID(id)) })
		turns = turns[:MaxTotal]
	}
	for _, id := range turns {
		kept[id]++
	}
	overlaps := r.newestOverlaps(MaxTotal-len(turns), owners) // they never displace a problem
	r.OmittedZones = max(r.OmittedZones, 0)
	for _, id := range ids {
		s, n := r.Zones[id], kept[id]
		if n == 0 {
			r.OmittedZones += min(s.size(), 1)
			delete(r.Zones, id)
			continue
		}
		r.Zones[id] = s.first(n)
	}
	for _, o := range overlaps {
		AddOverlap(r, o.zoneID, o.Overlap)
	}
}

// first returns up to n sorted and cleaned items of s. Problems go first, and openings last.
func (s Share) first(n int) Share {
	slices.SortStableFunc(s.Problems, func(a, b Problem) int { return a.Object.Compare(b.Object) })
	slices.SortStableFunc(s.Regressions, Regression.Compare)
	slices.SortStableFunc(s.Openings, Opening.compare)
	problems := min(n, len(s.Problems), MaxPerZone)
	regressions := min(n-problems, len(s.Regressions), MaxRegressions)
	out := Share{
		Problems: slices.Clone(s.Problems[:problems]), Omitted: max(s.Omitted, 0) + len(s.Problems) - problems,
		Regressions: slices.Clone(s.Regressions[:regressions]), Openings: slices.Clone(s.Openings[:n-problems-regressions]),
	}
	for i := range out.Problems {
		out.Problems[i].clean()
	}
	for i := range out.Regressions {
		out.Regressions[i].clean()
	}
	for i := range out.Openings {
		out.Openings[i].clean()
	}
	return out
}

// SameProblems reports whether two limited reports have the same problems.
func (r *Report) SameProblems(o *Report) bool {
	return r.OmittedZones == o.OmittedZones && slices.Equal(r.Limits, o.Limits) && maps.EqualFunc(r.Zones, o.Zones, func(a, b Share) bool {
		return a.Omitted == b.Omitted && slices.Equal(a.Problems, b.Problems) && slices.Equal(a.Regressions, b.Regressions) &&
			slices.Equal(a.Overlaps, b.Overlaps) &&
			slices.Equal(a.Openings, b.Openings)
	})
}

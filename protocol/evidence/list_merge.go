package evidence

import (
	"cmp"
	"slices"
)

// Values of ListReport.Unavailable.
const (
	ListUnpublished = "zone_unpublished"
	ListNoNode      = "no_node"
	ListOldNodes    = "nodes_outdated"
	ListNoResponse  = "no_response"
)

// ListReport is a zone's list with the results of several nodes.
type ListReport struct {
	Zone    string        `json:"zone" doc:"The name of the zone."`
	Nodes   int           `json:"nodes" doc:"The number of nodes that reported the list."`
	Missing []MissingNode `json:"missing,omitempty" doc:"The nodes that were asked and did not report. Only operators see their names."`
	Items   []ListItem    `json:"items" doc:"The entries, failures first."`
	Omitted int           `json:"omitted,omitzero" doc:"The number of entries beyond the limit."`

	Unavailable string `json:"unavailable,omitempty" enum:"zone_unpublished,no_node,nodes_outdated,no_response" doc:"Why no node reported the list. Absent if one did."`
	Message     string `json:"message,omitempty" doc:"The same reason for people, with the fix."`
}

// ListItem is an entry with the worst result that a node reported for it.
type ListItem struct {
	ListEntry
	Ran    int `json:"ran" doc:"The number of nodes that ran the entry."`
	Failed int `json:"failed" doc:"The number of nodes on which it failed."`
}

var (
	resultWeight = map[ListResult]int{ListPassed: 1, ListFailed: 2}
	sourceOrder  = []ListSource{SourceDeclared, SourceFrontPage, SourceRequested, SourceAuth, SourceAsset, SourceLearned}
)

// MergeLists combines the lists of several nodes. Each node learns its own entries, so they differ.
func MergeLists(zone string, lists [][]ListEntry) ListReport {
	type identity struct {
		source              ListSource
		name, subject, page string
		closed              bool
	}
	var items []ListItem
	index := map[identity]int{}
	for _, list := range lists {
		for _, e := range limit(list, MaxListEntries) {
			id := identity{e.Source, e.Name, e.Subject, e.Page, e.Closed}
			at, known := index[id]
			if !known {
				at = len(items)
				index[id] = at
				items = append(items, ListItem{ListEntry: e})
			}
			items[at].add(e)
		}
	}
	slices.SortStableFunc(items, func(a, b ListItem) int {
		failuresFirst := trueFirst(a.Failed > 0, b.Failed > 0)
		return cmp.Or(failuresFirst, slices.Index(sourceOrder, a.Source)-slices.Index(sourceOrder, b.Source))
	})
	kept := limit(items, MaxListEntries)
	return ListReport{Zone: zone, Nodes: len(lists), Items: kept, Omitted: len(items) - len(kept)}
}

func (i *ListItem) add(e ListEntry) {
	if resultWeight[e.Result] > resultWeight[i.Result] {
		i.Result, i.Detail = e.Result, e.Detail
	}
	if e.LastSeen.After(i.LastSeen) {
		i.LastSeen = e.LastSeen
	}
	i.Check = cmp.Or(i.Check, e.Check)
	switch e.Result {
	case ListFailed:
		i.Ran++
		i.Failed++
	case ListPassed:
		i.Ran++
	}
}

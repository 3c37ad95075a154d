package timeline

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// This file summarises the versions of the platform from the timelines of their zones.

const (
	// maxVersionParts limits the zones, and the changes of each, in the summary of a version.
	maxVersionParts = 2
	// maxSummarizedZones limits the timelines that one page reads. Further zones are only named.
	maxSummarizedZones = 40
)

// SummarizeVersions describes the edits of at most model.MaxPage versions. The caller must be an
// operator.
func (t *Timeline) SummarizeVersions(ctx context.Context, p model.Principal, changed map[uint64]model.VersionZones) (map[uint64]string, error) {
	if err := model.RequireOperator(p); err != nil {
		return nil, err
	}
	described := func(version uint64) []model.OwnedName {
		zones := changed[version].First
		return zones[:min(len(zones), maxVersionParts)]
	}
	newestFirst := slices.Sorted(maps.Keys(changed))
	slices.Reverse(newestFirst)
	versionsOf := map[string][]uint64{}
	for _, version := range newestFirst {
		for _, z := range described(version) {
			versionsOf[z.Name] = append(versionsOf[z.Name], version)
		}
	}
	byZone, summaries := map[string]map[uint64]string{}, map[uint64]string{}
	for _, version := range newestFirst {
		var parts []string
		for _, z := range described(version) {
			if byZone[z.Name] == nil && len(byZone) < maxSummarizedZones {
				texts, err := t.summarizeZone(ctx, p, z.Name, versionsOf[z.Name])
				if err != nil && !errors.Is(err, model.ErrNotFound) { // its workspace may have been deleted
					return nil, err
				}
				byZone[z.Name] = texts
			}
			parts = append(parts, strings.TrimSpace("["+z.Name+"] "+byZone[z.Name][version]))
		}
		if more := changed[version].Total - len(parts); more > 0 {
			parts = append(parts, "and "+plural.Count(more, "more zone"))
		}
		summaries[version] = strings.Join(parts, "; ")
	}
	return summaries, nil
}

// summarizeZone returns what some versions did to one zone. It prefers their changes, which spare it from
// opening snapshots.
func (t *Timeline) summarizeZone(ctx context.Context, p model.Principal, name string, versions []uint64) (map[uint64]string, error) {
	r, err := t.newReader(ctx, p, Query{Zone: name})
	if err != nil {
		return nil, err
	}
	changes, err := r.store.ChangesIn(ctx, r.ids, versions)
	if err != nil {
		return nil, err
	}
	ids := map[uint64][]string{}
	for _, c := range changes {
		if madeVersion(c) && slices.ContainsFunc(r.ids, c.Touches) {
			ids[c.Version] = append(ids[c.Version], c.ID)
		}
	}
	var entries []*Entry
	for _, version := range versions {
		if ids[version] == nil {
			ids[version] = []string{fmt.Sprint("v", version)}
		}
		slices.Sort(ids[version])
		for _, id := range ids[version][:min(len(ids[version]), maxVersionParts)] {
			e, err := r.find(ctx, id)
			if err != nil {
				return nil, err
			}
			if e != nil {
				entries = append(entries, e)
			}
		}
	}
	entries = entries[:min(len(entries), model.MaxPage)]
	if err := r.finish(ctx, entries); err != nil {
		return nil, err
	}
	parts := map[uint64][]string{}
	for _, e := range entries {
		parts[e.Version] = append(parts[e.Version], e.Summary+outcomeNote(e))
	}
	summaries := map[uint64]string{}
	for version, texts := range parts {
		if more := len(ids[version]) - len(texts); more > 0 {
			texts = append(texts, "and "+plural.Count(more, "more change"))
		}
		summaries[version] = strings.Join(texts, "; ")
	}
	return summaries, nil
}

// outcomeNote marks an entry that a responder need not suspect.
func outcomeNote(e *Entry) string {
	switch {
	case e.Undone:
		return " (undone)"
	case e.State != change.Published && e.State != change.OnTrial:
		return " (not live)"
	}
	return ""
}

package store

import (
	"bytes"
	"context"
	"database/sql"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// measuredZone is the size that a zone had with the given stamp.
type measuredZone struct {
	build.SavedSize
	stamp []byte
}

// omitOversized leaves out of the read those zones of c.fresh that fail the reader's check, and gives
// them what a stand-in needs.
func (c *configuration) omitOversized(ctx context.Context, q querier) error {
	check := build.LoadCheckOf(ctx)
	if check == nil {
		return nil
	}
	sizes, err := c.measureFresh(ctx, q)
	if err != nil {
		return err
	}
	c.omitted = check(sizes)
	var ids []any
	for _, size := range sizes {
		if c.omitted[size.ID] {
			c.oversized.Store(size.ID, measuredZone{size, bytes.Clone(c.freshStamps[size.ID])})
			ids = append(ids, string(size.ID))
		} else {
			c.oversized.Delete(size.ID)
		}
	}
	err = q.eachIn(ctx, c.scanZone, `SELECT id, workspace_id, name, 0, verified, revision FROM edge.zone WHERE id IN (?)`, ids)
	for id := range c.omitted {
		delete(c.fresh, string(id))
	}
	return err
}

// measureFresh returns the sizes of the zones in c.fresh, without reading their content.
func (c *configuration) measureFresh(ctx context.Context, q querier) (sizes []build.SavedSize, err error) {
	unknown := map[zone.ID]bool{}
	for id, stamp := range c.freshStamps {
		value, _ := c.oversized.Load(id)
		if known, ok := value.(measuredZone); ok && bytes.Equal(known.stamp, stamp) {
			sizes = append(sizes, known.SavedSize)
		} else {
			unknown[id] = true
		}
	}
	scan := func(r *sql.Rows) error {
		var s build.SavedSize
		err := r.Scan(&s.ID, &s.Workspace, &s.Lists, &s.Rest)
		if unknown[s.ID] {
			sizes = append(sizes, s)
		}
		return err
	}
	if len(unknown) > maxSingleReads {
		err = q.each(bulk(ctx), scan, selectSizes(""))
	} else {
		ids := slices.Collect(maps.Keys(unknown))
		err = q.eachIn(bulk(ctx), scan, selectSizes("WHERE zone_id IN (?)"), textArgs(ids))
	}
	return sizes, err
}

// selectSizes returns the query for the sizes of the zones selected by where, which may be empty. A
// record has about 36 bytes of JSON besides its name and content.
func selectSizes(where string) string {
	return `SELECT zone_id, workspace_id, coalesce(o.lists, 0), coalesce(o.rest, 0) + coalesce(r.rest, 0)
		FROM (SELECT id AS zone_id, workspace_id FROM edge.zone) z
		LEFT JOIN (
			SELECT zone_id, sum(octet_length(body)) FILTER (WHERE kind = 'list') AS lists, sum(octet_length(body)) FILTER (WHERE kind <> 'list') AS rest
			FROM edge.object ` + where + ` GROUP BY zone_id
		) o USING (zone_id)
		LEFT JOIN (
			SELECT zone_id, sum(octet_length(name) + octet_length(content) + 36) AS rest FROM edge.record ` + where + ` GROUP BY zone_id
		) r USING (zone_id) ` + where + ` ORDER BY zone_id`
}

// forgetOmitted clears the stamps of the stand-ins, so that the cache never returns one.
func (c *configuration) forgetOmitted() {
	if len(c.omitted) == 0 {
		return
	}
	c.standIns = map[zone.ID]string{}
	for i, in := range c.zones {
		if c.omitted[in.Zone.ID] {
			c.standIns[in.Zone.ID] = string(c.stamp(i))
			clear(c.stamp(i))
		}
	}
}

// addFresh lists a zone that must be loaded into to.
func (c *configuration) addFresh(id zone.ID, stamp []byte, to *snapshot.ZoneInput) {
	to.Zone = &zone.Zone{ID: id}
	c.fresh[string(id)] = to
	c.freshStamps[id] = stamp
}

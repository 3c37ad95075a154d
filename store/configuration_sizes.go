package store

import (
	"bytes"
	"context"
	"database/sql"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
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
	err = q.eachIn(ctx, c.scanZone, `SELECT id, workspace_id, name, 0, verified FROM edge.zone WHERE id IN (?)`, ids)
	for id := range c.omitted {
		delete(c.fresh, string(id))
	}
	return err
}

// measureFresh returns the sizes of the zones in c.fresh, without reading their content.
func (c *configuration) measureFresh(ctx context.Context, q querier) (sizes []build.SavedSize, _ error) {
	var unknown []any
	for id, stamp := range c.freshStamps {
		value, _ := c.oversized.Load(id)
		if known, ok := value.(measuredZone); ok && bytes.Equal(known.stamp, stamp) {
			sizes = append(sizes, known.SavedSize)
		} else {
			unknown = append(unknown, string(id))
		}
	}
	// A record has about 36 bytes of JSON besides its name and content.
	err := q.eachIn(bulk(ctx), func(r *sql.Rows) error {
		var s build.SavedSize
		err := r.Scan(&s.ID, &s.Workspace, &s.Lists, &s.Rest)
		sizes = append(sizes, s)
		return err
	}, `SELECT id, workspace_id,
			(SELECT coalesce(sum(octet_length(body)), 0) FROM edge.object WHERE zone_id = z.id AND kind = 'list'),
			(SELECT coalesce(sum(octet_length(body)), 0) FROM edge.object WHERE zone_id = z.id AND kind <> 'list') +
			(SELECT coalesce(sum(octet_length(r.name) + octet_length(content) + 36), 0) FROM edge.record r WHERE zone_id = z.id)
		FROM edge.zone z WHERE id IN (?)`, unknown)
	return sizes, err
}

// forgetOmitted clears the stamps of the stand-ins, so that the cache never returns one.
func (c *configuration) forgetOmitted() {
	if len(c.omitted) == 0 {
		return
	}
	for i, in := range c.zones {
		if c.omitted[in.Zone.ID] {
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

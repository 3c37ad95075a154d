package edit

import (
	"context"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/memory"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// contentPageCost ends a page of Contents after the zone with which it takes this many bytes of memory.
const contentPageCost = 1 << 20

// Content is a saved zone from one consistent read. It has only what its reader may see of each object.
type Content struct {
	Zone     model.ZoneRow
	Revision int64
	Objects  []model.ObjectRow
}

// A RecordSink receives each record that [Zones.Contents] reads, during a database transaction, so
// it must not block. Ignore the records of any zone that Contents does not return.
type RecordSink func(zone.ID, model.RecordRow) error

// Contents returns a page of whole zones by name. If only is not empty, it selects one zone. It requires
// the viewer role, and reserves the memory of the result.
func (s *Zones) Contents(ctx context.Context, p model.Principal, only string, page model.Page, reserved *memory.Reservation, sink RecordSink) (out model.Listing[Content], err error) {
	var rows model.Listing[model.ZoneRow]
	if only == "" {
		rows, err = s.ListZones(ctx, p, page)
	} else {
		rows.Items = make([]model.ZoneRow, 1)
		rows.Items[0], err = s.resolver.ZoneFor(ctx, p, model.RoleViewer, only)
	}
	if err != nil {
		return out, err
	}
	var total int64
	for i, row := range rows.Items {
		if total >= contentPageCost {
			out.Next = rows.Items[i-1].Name.String()
			return out, nil
		}
		var cost int64
		content, err := s.updated.ScanUpdatedZone(ctx, p.Workspace, row.ID, func(r model.RecordRow) error {
			cost += savedRecordCost(r)
			return sink(row.ID, r)
		})
		if errors.Is(err, model.ErrNotFound) && only == "" {
			continue // it was deleted after the listing
		}
		if err != nil {
			return out, err
		}
		for at, o := range content.Objects {
			cost += 3 * int64(len(o.Body)) // as it is stored, shown and sent
			content.Objects[at].Body, err = visibleBody(p, o)
			if err != nil {
				// Not wrapped: the API would report a JSON error as a fault in the request.
				return out, fmt.Errorf("decoding stored %s %s of %s: %v", o.Kind, o.Name, row.Name, err)
			}
		}
		if err := reserved.Grow(cost); err != nil {
			return out, err
		}
		total += cost
		out.Items = append(out.Items, Content{Zone: row, Revision: content.Revision, Objects: content.Objects})
	}
	out.Next = rows.Next
	return out, nil
}

// visibleBody returns the JSON of what [Objects.Get] returns to p.
func visibleBody(p model.Principal, o model.ObjectRow) ([]byte, error) {
	k, err := kinds.Lookup(string(o.Kind))
	if err != nil {
		return nil, err
	}
	body, err := k.JSON.Reencode(o.Body)
	if err != nil {
		return nil, err
	}
	if model.ReadsKeys(p) {
		return k.JSON.WithSecrets(body, nil)
	}
	return k.JSON.ForViewer(body)
}

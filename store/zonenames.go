package store

import (
	"context"
	"database/sql"
	"slices"

	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/zone"
)

// backwards reverses the bytes of a name, so that its subdomains can be found by a prefix search.
func backwards(n zone.Name) string {
	b := []byte(n.String())
	slices.Reverse(b)
	return string(b)
}

// freeName checks that ws may create a zone with this name. It returns a *control.ZoneClashError if
// another workspace has the same zone, a direct child zone, or a parent that does not delegate it.
// It blocks other zone creations until the transaction ends.
func (q querier) freeName(ctx context.Context, ws string, name zone.Name) error {
	if _, err := q.exec(ctx, `UPDATE edge.zone_names SET made = made + 1`); err != nil {
		return err
	}
	if err := q.freeAbove(ctx, ws, name); err != nil {
		return err
	}
	return q.freeBelow(ctx, ws, name)
}

// freeAbove checks for a conflict with a zone of the same name or with the nearest parent zone.
func (q querier) freeAbove(ctx context.Context, ws string, name zone.Name) error {
	var names []any
	for n := name; !n.IsZero(); n = n.Parent() {
		names = append(names, backwards(n))
	}
	type owned struct{ id, workspace, name string }
	var nearest []owned // all have one name; only legacy data has several
	err := q.each(ctx, func(rows *sql.Rows) error {
		var z owned
		err := rows.Scan(&z.id, &z.workspace, &z.name)
		if len(nearest) > 0 && len(nearest[0].name) < len(z.name) {
			nearest = nearest[:0]
		}
		if len(nearest) == 0 || nearest[0].name == z.name {
			nearest = append(nearest, z)
		}
		return err
	}, `SELECT id, workspace_id, name FROM edge.zone WHERE backwards IN (`+places(len(names), 1)+`)`, names...)
	if err != nil || slices.ContainsFunc(nearest, func(z owned) bool { return z.workspace == ws }) {
		return err // the unique constraint catches duplicates within ws
	}
	for _, z := range nearest {
		if z.name == name.String() {
			return &control.ZoneClashError{Name: name, Kind: control.ClashTaken}
		}
		args := []any{z.id, int64(zone.TypeNS)}
		for n := name; n.String() != z.name; n = n.Parent() {
			args = append(args, n.String())
		}
		var delegated bool
		err := q.row(ctx, `SELECT EXISTS (SELECT 1 FROM edge.record WHERE zone_id = $1 AND type = $2 AND name IN (`+places(len(args)-2, 3)+`))`,
			args...).Scan(&delegated)
		if err != nil {
			return err
		}
		if !delegated {
			above, err := zone.ParseName(z.name)
			if err != nil {
				return err
			}
			return &control.ZoneClashError{Name: name, Kind: control.ClashBelow, Above: above}
		}
	}
	return nil
}

// freeBelow checks that all direct child zones belong to ws, because a new zone has no delegations.
func (q querier) freeBelow(ctx context.Context, ws string, name zone.Name) error {
	// Sorting by reversed name puts parents before children. "/" follows "." in ASCII, so the range
	// selects exactly the subdomains.
	from := backwards(name)
	seen := make(map[string]bool)
	clash := false
	err := q.each(ctx, func(rows *sql.Rows) error {
		var below, workspace string
		if err := rows.Scan(&below, &workspace); err != nil {
			return err
		}
		n, err := zone.ParseName(below)
		if err != nil {
			return err
		}
		for n = n.Parent(); n != name; n = n.Parent() {
			if seen[n.String()] {
				return nil
			}
		}
		if seen[below] = true; workspace != ws {
			clash = true
			return errEnough
		}
		return nil
	}, `SELECT name, workspace_id FROM edge.zone WHERE backwards > $1 AND backwards < $2 ORDER BY backwards`, from+".", from+"/")
	if clash {
		return &control.ZoneClashError{Name: name, Kind: control.ClashAbove}
	}
	return err
}

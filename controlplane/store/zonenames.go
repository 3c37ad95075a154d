package store

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// backwards reverses the bytes of a name, so that its subdomains can be found by a prefix search.
func backwards(n zone.Name) string {
	b := []byte(n.String())
	slices.Reverse(b)
	return string(b)
}

// Conditions on edge.zone. atOrBelow takes the arguments that subtree returns.
const (
	atOrBelow = `(backwards = $1 OR backwards > $2 AND backwards < $3)`
	holdsName = `verified AND id NOT IN (SELECT zone_id FROM edge.withdrawn_zone)`
)

// subtree returns the arguments of atOrBelow. "/" follows "." in ASCII, so the range selects exactly
// the subdomains.
func subtree(name zone.Name) []any {
	from := backwards(name)
	return []any{from, from + ".", from + "/"}
}

// namesBelow returns name and the names between it and parent, as query arguments.
func namesBelow(parent, name zone.Name) (names []any) {
	for n := name; n != parent; n = n.Parent() {
		names = append(names, n.String())
	}
	return names
}

// A namedZone is a saved zone without its contents.
type namedZone struct {
	id        zone.ID
	workspace string
	name      zone.Name
}

// nameColumn scans a stored domain name.
type nameColumn struct{ to *zone.Name }

func (c nameColumn) Scan(value any) error {
	var text sql.NullString
	err := text.Scan(value)
	if err == nil {
		*c.to, err = zone.ParseName(text.String)
	}
	return err
}

// namedZones returns the zones that meet a condition, parents first.
func (q querier) namedZones(ctx context.Context, condition string, args ...any) (zones []namedZone, err error) {
	err = q.each(ctx, func(rows *sql.Rows) error {
		var z namedZone
		err := rows.Scan(&z.id, &z.workspace, nameColumn{&z.name})
		zones = append(zones, z)
		return err
	}, `SELECT id, workspace_id, name FROM edge.zone WHERE `+condition+` ORDER BY backwards`, args...)
	return zones, err
}

// atOrAbove returns the values of the column backwards for name and its parents.
func atOrAbove(name zone.Name) (names []any) {
	for n := name; !n.IsZero(); n = n.Parent() {
		names = append(names, backwards(n))
	}
	return names
}

// nearestZones returns the zones that hold the longest name at or above name. Only legacy data has
// several.
func (q querier) nearestZones(ctx context.Context, name zone.Name) ([]namedZone, error) {
	names := atOrAbove(name)
	if names == nil {
		return nil, nil
	}
	zones, err := q.namedZones(ctx, `backwards IN (`+places(len(names), 1)+`) AND `+holdsName, names...)
	for len(zones) > 0 && zones[0].name != zones[len(zones)-1].name {
		zones = zones[1:]
	}
	return zones, err
}

// lockNames blocks other changes of who holds a name until the transaction ends.
func (q querier) lockNames(ctx context.Context) error {
	_, err := q.exec(ctx, `UPDATE edge.zone_names SET made = made + 1`)
	return err
}

// A nameGrant says what it takes for a zone to hold its name.
type nameGrant struct {
	// entitled means that the parent zone or a reservation gives the name to the zone's workspace.
	entitled bool
	consents [][]any // rows of edge.zone_consent to add
}

// checkName checks z, which holds no name yet, against the zones that do. It returns a
// *model.NameHeldError if another workspace has the same zone, or a parent or child that is not
// delegated. A parent must also have consented, unless byOperator is set. The names must be locked.
func (q querier) checkName(ctx context.Context, z namedZone, byOperator bool) (g nameGrant, err error) {
	nearest, err := q.nearestZones(ctx, z.name)
	if err != nil {
		return g, err
	}
	switch g.entitled = len(nearest) > 0; {
	case !g.entitled:
		var holder string
		names := atOrAbove(z.name)
		err = q.row(ctx, `SELECT workspace_id FROM edge.reserved_name WHERE backwards IN (`+places(len(names), 1)+`)
			ORDER BY backwards DESC LIMIT 1`, names...).Scan(&holder)
		if g.entitled = holder == z.workspace; err != nil && !errors.Is(err, sql.ErrNoRows) {
			return g, err
		}
	case slices.ContainsFunc(nearest, func(n namedZone) bool { return n.workspace == z.workspace }):
		// The unique constraint catches duplicates within the workspace.
	default:
		for _, parent := range nearest {
			if err := q.checkParent(ctx, &g, z, parent, byOperator); err != nil {
				return g, err
			}
		}
	}
	return g, q.checkChildren(ctx, &g, z)
}

func (q querier) checkParent(ctx context.Context, g *nameGrant, z, parent namedZone, byOperator bool) error {
	if parent.name == z.name {
		return q.clash(ctx, model.ZoneClashError{Name: z.name, Kind: model.ClashTaken}, parent)
	}
	delegated, consented, err := q.delegation(ctx, parent, z)
	switch {
	case err != nil:
		return err
	case !delegated:
		return q.clash(ctx, model.ZoneClashError{Name: z.name, Kind: model.ClashBelow, Above: parent.name}, parent)
	case !consented && !byOperator:
		return q.clash(ctx, model.ZoneClashError{Name: z.name, Kind: model.ClashConsent, Above: parent.name}, parent)
	case !consented:
		g.consents = append(g.consents, []any{string(parent.id), z.name.String(), z.workspace})
	}
	return nil
}

// checkChildren checks the direct child zones of other workspaces. They held their names first, so
// a delegation is enough. A zone that is being restored has no records yet, but has its consents.
func (q querier) checkChildren(ctx context.Context, g *nameGrant, z namedZone) error {
	below, err := q.namedZones(ctx, `backwards > $1 AND backwards < $2 AND `+holdsName, subtree(z.name)[1:]...)
	seen := make(map[zone.Name]bool)
zones:
	for _, child := range below {
		for n := child.name.Parent(); n != z.name; n = n.Parent() {
			if seen[n] {
				continue zones
			}
		}
		if seen[child.name] = true; child.workspace == z.workspace {
			continue
		}
		switch delegated, consented, err := q.delegation(ctx, z, child); {
		case err != nil:
			return err
		case consented:
		case delegated:
			g.consents = append(g.consents, []any{string(z.id), child.name.String(), child.workspace})
		default:
			return q.clash(ctx, model.ZoneClashError{Name: z.name, Kind: model.ClashAbove}, child)
		}
	}
	return err
}

// delegation reports whether parent has NS records for child, and has consented to it.
func (q querier) delegation(ctx context.Context, parent, child namedZone) (delegated, consented bool, err error) {
	names := namesBelow(parent.name, child.name)
	in := `name IN (` + places(len(names), 4) + `)`
	err = q.row(ctx, `SELECT EXISTS (SELECT 1 FROM edge.record WHERE zone_id = $1 AND type = $2 AND `+in+`),
		EXISTS (SELECT 1 FROM edge.zone_consent WHERE parent_id = $1 AND workspace_id = $3 AND `+in+`)`,
		append([]any{string(parent.id), int64(zone.TypeNS), child.workspace}, names...)...).Scan(&delegated, &consented)
	return delegated, consented, err
}

func (q querier) clash(ctx context.Context, e model.ZoneClashError, other namedZone) error {
	held := &model.NameHeldError{Clash: &e, Zone: other.name}
	if err := q.row(ctx, `SELECT name FROM edge.workspace WHERE id = $1`, other.workspace).Scan(&held.Workspace); err != nil {
		return err
	}
	return held
}

// takeName completes the verification of z. It ends the reservations at and below its name, and
// verifies the workspace's zones there.
func (q querier) takeName(ctx context.Context, z namedZone, g nameGrant, at time.Time) error {
	if err := q.holdName(ctx, z, g, at); err != nil {
		return err
	}
	return q.verifyEntitled(ctx, z.workspace, z.name, at)
}

func (q querier) holdName(ctx context.Context, z namedZone, g nameGrant, at time.Time) error {
	for _, row := range g.consents {
		_, err := q.exec(ctx, `
			INSERT INTO edge.zone_consent (parent_id, name, workspace_id, granted_at) VALUES ($1, $2, $3, $4)
			ON CONFLICT (parent_id, name) DO UPDATE SET workspace_id = excluded.workspace_id, granted_at = excluded.granted_at`,
			append(row, timeArg(at))...)
		if err != nil {
			return q.identity(err)
		}
	}
	if _, err := q.exec(ctx, `UPDATE edge.zone SET verified = TRUE WHERE id = $1 AND NOT verified`, string(z.id)); err != nil {
		return err
	}
	_, err := q.exec(ctx, `DELETE FROM edge.reserved_name WHERE `+atOrBelow, subtree(z.name)...)
	return err
}

// verifyEntitled verifies the zones of ws at and below name that their parents now allow.
func (q querier) verifyEntitled(ctx context.Context, ws string, name zone.Name, at time.Time) error {
	zones, err := q.namedZones(ctx, atOrBelow+` AND workspace_id = $4 AND NOT verified`, append(subtree(name), ws)...)
	for i := 0; err == nil && i < len(zones); i++ {
		var g nameGrant
		if g, err = q.checkName(ctx, zones[i], false); isClash(err) {
			err = nil
		} else if err == nil && g.entitled {
			err = q.holdName(ctx, zones[i], g, at)
		}
	}
	return err
}

func isClash(err error) bool {
	_, ok := errors.AsType[*model.ZoneClashError](err)
	return ok
}

// verifyPublished verifies the zones that a version adds, because only an operator's decision can
// publish an unverified one. A zone whose name was taken since the build stays unverified, and the
// next apply removes it.
func (q querier) verifyPublished(ctx context.Context, added []zone.ID) error {
	var unverified []zone.ID
	err := q.eachIn(ctx, func(rows *sql.Rows) error {
		unverified = append(unverified, "")
		return rows.Scan(&unverified[len(unverified)-1])
	}, `SELECT id FROM edge.zone WHERE NOT verified AND id IN (?)`, textArgs(added))
	if err != nil || len(unverified) == 0 {
		return err
	}
	if err := q.lockNames(ctx); err != nil {
		return err
	}
	now, err := q.now(ctx)
	for i := 0; err == nil && i < len(unverified); i++ {
		if err = q.verifyZone(ctx, unverified[i], false, now); isClash(err) {
			err = nil
		}
	}
	return err
}

// verifyZone verifies a zone, unless it is verified or deleted already. The names must be locked.
func (q querier) verifyZone(ctx context.Context, id zone.ID, byOperator bool, at time.Time) error {
	zones, err := q.namedZones(ctx, `id = $1 AND NOT verified`, string(id))
	if err != nil || len(zones) == 0 {
		return err
	}
	g, err := q.checkName(ctx, zones[0], byOperator)
	if err != nil {
		return err
	}
	return q.takeName(ctx, zones[0], g, at)
}

// reserveName reserves the name of a zone that is about to be deleted, if the zone holds it. Below
// another zone, the name returns to that zone instead. The names must be locked.
func (q querier) reserveName(ctx context.Context, id zone.ID) error {
	zones, err := q.namedZones(ctx, `id = $1 AND `+holdsName, string(id))
	if err != nil || len(zones) == 0 {
		return err
	}
	z := zones[0]
	if parents, err := q.nearestZones(ctx, z.name.Parent()); err != nil || len(parents) > 0 {
		return err
	}
	now, err := q.now(ctx)
	if err != nil {
		return err
	}
	return q.insertAll(ctx, `edge.reserved_name (backwards, name, workspace_id, reserved_at)`,
		[][]any{{backwards(z.name), z.name.String(), z.workspace, timeArg(now)}})
}

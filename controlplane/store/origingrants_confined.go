package store

import (
	"context"
	"database/sql"
	"slices"
	"strconv"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/seal"
)

// The managed records of the kind range_rule are the only store of origingrant.RangeRule.Confined.

func (s originGrants) Confined(ctx context.Context) (map[string]bool, error) {
	confined, err := s.db.single().confinedWorkspaces(ctx)
	return confined, during("list the workspaces that need origin grants", err)
}

func (q querier) confinedWorkspaces(ctx context.Context) (map[string]bool, error) {
	confined := map[string]bool{}
	err := q.each(ctx, func(rows *sql.Rows) error {
		var workspace string
		var value map[string]string
		err := rows.Scan(&workspace, jsonColumn{&value})
		if value[managed.FieldNeedsGrant] == "true" {
			confined[workspace] = true
		}
		return err
	}, `SELECT name, value FROM edge.managed_record WHERE kind = $1`, managed.KindRangeRule)
	return confined, err
}

func (s originGrants) Unconfined(ctx context.Context) (grants []origingrant.Grant, _ error) {
	confined, err := s.Confined(ctx)
	if err != nil {
		return nil, err
	}
	err = s.db.single().each(ctx, func(rows *sql.Rows) error {
		var g origingrant.Grant
		err := rows.Scan(&g.Workspace, &g.WorkspaceName)
		grants = append(grants, g)
		return err
	}, `SELECT id, name FROM edge.workspace ORDER BY name`)
	if len(grants) == 1 { // a single workspace needs no grant
		grants = nil
	}
	grants = slices.DeleteFunc(grants, func(g origingrant.Grant) bool { return confined[g.Workspace] })
	return grants, during("list workspaces", err)
}

func (s originGrants) SetConfined(ctx context.Context, workspaces []string, isConfined bool, a model.AuditEntry) error {
	if err := s.db.publishOwners(ctx); err != nil {
		return err
	}
	return s.db.writeDirectory(ctx, func(q querier) error { return q.putRangeRules(ctx, workspaces, isConfined) }, a)
}

// publishOwners must precede a rule that denies a range, or nodes would refuse its rightful users too.
func (db *DB) publishOwners(ctx context.Context) error {
	return ownership.PublishOwners(ctx, ownerRecords{db: db, always: true})
}

func (q querier) putRangeRules(ctx context.Context, workspaces []string, isConfined bool) error {
	var records []seal.ManagedRecord
	for _, id := range workspaces {
		records = append(records, seal.ManagedRecord{
			Kind: managed.KindRangeRule, Zone: managed.NoZone, Name: id,
			Value: map[string]string{managed.FieldNeedsGrant: strconv.FormatBool(isConfined)},
		})
	}
	if len(records) == 0 {
		return nil
	}
	if err := q.putPermanent(ctx, records...); err != nil {
		return err
	}
	// A node that has any rule refuses private origins after a restart, until it has loaded the grants.
	grants, err := q.originGrants(ctx)
	if err != nil {
		return err
	}
	return q.sendGrants(ctx, grants)
}

package edit

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
)

// codeRecordConflict replaces the build's codes for records that cannot share a name.
const codeRecordConflict = "record_conflict"

// RecordChecker predicts the problems that an edit of a record would cause.
type RecordChecker struct {
	store    Store
	resolver *access.Resolver

	validator Validator
}

// NewRecordChecker returns a RecordChecker for the zones of z.
func NewRecordChecker(z *Zones, v Validator) *RecordChecker {
	return &RecordChecker{store: z.store, resolver: z.resolver, validator: v}
}

// Check returns the problems that one edit would add to a zone, and saves nothing. The edit
// replaces the record id by in. It adds a record if id is empty, and deletes one if in is nil. A
// problem of the edited record itself has no Object. Check requires the editor role.
func (s *RecordChecker) Check(ctx context.Context, p model.Principal, ref, id string, in *RecordInput) ([]model.Problem, error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return nil, err
	}
	saved, _, err := s.store.ReadRecords(ctx, p.Workspace, z.ID)
	if err != nil {
		return nil, fmt.Errorf("reading records of %s: %w", z.Name, err)
	}
	if id != "" {
		old, err := recordByID(saved, id)
		if err != nil {
			return nil, err
		}
		saved = slices.DeleteFunc(saved, func(r model.RecordRow) bool { return r.ID == old.ID })
	}
	records := recordsOf(saved)
	var edited zone.Record
	if in != nil {
		if edited, err = in.parse(z.Name); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(records, func(r zone.Record) bool { return gitops.KeyOf(r) == gitops.KeyOf(edited) }) {
			return nil, nil // saving reports the duplicate
		}
		records = append(records, edited)
	}
	after, err := s.validator.StateAfter(ctx, p, z, func(z *zone.Zone) { z.Records = records })
	if err != nil || after.State != model.ZoneHeld {
		return nil, err
	}
	before, err := s.validator.StateAfter(ctx, p, z, func(*zone.Zone) {})
	if err != nil {
		return nil, err
	}
	known := map[[2]string]bool{}
	for _, problem := range before.Problems {
		known[[2]string{problem.Object, problem.Code}] = true
	}
	var added []model.Problem
	for _, problem := range after.Problems {
		if known[[2]string{problem.Object, problem.Code}] || len(added) == zone.MaxLineErrors {
			continue
		}
		switch problem.Code {
		case "cname_conflict", "cname_multiple", "alias_conflict", "alias_multiple":
			if other, ok := conflictingRecord(saved, edited); ok {
				problem.Object, problem.Code = "", codeRecordConflict
				problem.Message = fmt.Sprintf("This record conflicts with %s %.100s. %s", other.Label(z.Name), other.Content, problem.Message)
			}
		}
		if problem.Object == "record "+edited.Label(z.Name) {
			problem.Object = ""
		}
		added = append(added, problem)
	}
	return added, nil
}

// conflictingRecord returns the record of r's name that is least able to share it.
func conflictingRecord(saved []model.RecordRow, r zone.Record) (other zone.Record, ok bool) {
	rank := func(t zone.RRType) int {
		return slices.Index([]zone.RRType{zone.TypeNS, zone.TypeAAAA, zone.TypeA, zone.TypeALIAS, zone.TypeCNAME}, t)
	}
	for _, row := range saved {
		if row.Name == r.Name && (!ok || rank(row.Type) > rank(other.Type)) {
			other, ok = row.Record, true
		}
	}
	return other, ok
}

package edit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/memory"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

// ImportOptions controls how a zone file is merged with existing records.
type ImportOptions struct {
	// Replace deletes records that are not in the file. It rejects a file without records.
	Replace bool
	// DryRun counts the changes without saving them.
	DryRun bool
	// IfRevision, if non-zero, must match the zone's revision, or the import returns ErrConflict.
	IfRevision int64
	// Strict rejects the file if it causes warnings, or if the resulting zone could not be
	// published.
	Strict bool
	// Create creates the zone if it does not exist and the file is accepted.
	Create bool
	// IfFingerprint is like IfRevision for the fingerprint of a dry run, which covers only the edits.
	IfFingerprint string
	// A mass removal needs YesDelete, its effect in Accept, or the fingerprint of the dry run that showed it.
	// YesDelete does not cover the loss of a colleague's saved edit.
	YesDelete bool
	Accept    []string
}

// ImportResult counts the records affected by an import. Settings reports whether the file's SOA
// record changed the zone settings.
type ImportResult struct {
	Added     int
	Removed   int
	Updated   int // only the TTL, proxied flag or TXT string boundaries changed
	Unchanged int
	Settings  bool
	// Translated reports the provider conventions that were applied to the file.
	Translated zone.Translations
}

// editAttempts limits the attempts of a read-modify-write that conflicts with other zone edits.
const editAttempts = 5

// The parser's buffers take up to parserCost bytes for each byte of the longest entry.
const parserCost = 16

// readImport parses a zone file and reports each invalid line as a Problem. It stops at the first
// record that exceeds the ceiling or does not fit in memory.
func readImport(r io.Reader, zn zone.Name, ceiling int, reserved *memory.Reservation) (*zoneimport.File, error) {
	limited := &io.LimitedReader{R: r, N: model.MaxImport + 1}
	file, err := zoneimport.Read(reserved.Meter(limited, parserCost, zone.MaxFileEntry), zn, func(r zone.Record, count int) error {
		if count > ceiling {
			return model.Malformed(zn.String(), "", "ceiling_exceeded", "the plan allows %d records and the file has more; "+
				"remove some or ask for a larger plan", ceiling)
		}
		return reserved.AddRecord(len(r.Name.String()) + len(r.Content))
	})
	if limited.N == 0 {
		return nil, model.Malformed(zn.String(), "", "file_too_large", "zone file must be at most %d MiB", model.MaxImport>>20)
	}
	var lines zone.LineErrors
	if errors.As(err, &lines) {
		e := &model.ProblemsError{Problems: make([]model.Problem, len(lines))}
		for i, l := range lines {
			e.Problems[i] = model.Problem{
				Zone: zn.String(), Code: "zone_file_malformed", Message: l.Message, Line: l.Line, Column: l.Column,
			}
		}
		return nil, e
	}
	if err != nil {
		return nil, fmt.Errorf("reading the zone file: %w", err)
	}
	return file, nil
}

// compareRecords returns the change that turns have into want. If want contains duplicates, the
// first one wins.
func compareRecords(have []model.RecordRow, want []zone.Record, replace bool) (model.RecordChange, ImportResult) {
	var (
		ch  model.RecordChange
		res ImportResult
	)
	// index maps each saved record's key to its position in have. Processing a record of want sets
	// its key to seen, which identifies duplicates in want and the saved records to retain.
	const seen = -1
	index := make(map[gitops.RecordKey]int, max(len(have), len(want)))
	for i, r := range have {
		index[gitops.KeyOf(r.Record)] = i
	}
	for _, r := range want {
		i, exists := index[gitops.KeyOf(r)]
		index[gitops.KeyOf(r)] = seen
		switch {
		case i == seen:
		case !exists:
			ch.Insert = append(ch.Insert, model.RecordRow{ID: model.NewID(), Record: r})
		case have[i].Record != r:
			ch.Update = append(ch.Update, model.RecordRow{ID: have[i].ID, Record: r})
		default:
			res.Unchanged++
		}
	}
	// A TXT record may have been saved with its strings joined. Update that record instead of
	// adding a second one, which would invalidate an SPF policy or a DKIM key.
	ch.Insert = slices.DeleteFunc(ch.Insert, func(r model.RecordRow) bool {
		k := gitops.KeyOf(r.JoinStrings())
		i, saved := index[k]
		if !saved || i == seen {
			return false
		}
		index[k], ch.Update = seen, append(ch.Update, model.RecordRow{ID: have[i].ID, Record: r.Record})
		return true
	})
	if replace {
		for _, r := range have {
			if index[gitops.KeyOf(r.Record)] != seen {
				ch.Delete = append(ch.Delete, r.ID)
			}
		}
	}
	res.Added, res.Updated, res.Removed = len(ch.Insert), len(ch.Update), len(ch.Delete)
	return ch, res
}

// settingsWithSOA returns the encoded settings with the SOA replaced, or nil if they are unchanged.
func settingsWithSOA(zn zone.Name, settings zone.Settings, soa zone.SOA) ([]byte, error) {
	before, err := model.Encode(settings)
	if err != nil {
		return nil, err
	}
	settings.SOA = soa
	settings, err = settings.Normalize()
	if err != nil {
		return nil, model.MalformedBy(zn, "SOA", err)
	}
	after, err := model.Encode(settings)
	if err != nil || bytes.Equal(before, after) {
		return nil, err
	}
	return after, nil
}

// ExportZoneFile writes a zone file from which an import restores the same records. It
// requires the viewer role. If the zone cannot be read, nothing is written to w.
func (s *Zones) ExportZoneFile(ctx context.Context, p model.Principal, ref string, w io.Writer) error {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleViewer, ref)
	if err != nil {
		return err
	}
	rows, err := s.updated.UpdatedRecords(ctx, p.Workspace, z.ID, Selector{})
	if err != nil {
		return fmt.Errorf("reading records of %s: %w", z.Name, err)
	}
	settings, err := ObjectsOf(s, kinds.Settings).stored(ctx, p.Workspace, z, kinds.SingletonName)
	if err != nil {
		return err
	}
	out := &zone.Zone{ID: z.ID, Name: z.Name, Settings: settings.Value, Records: recordsOf(rows)}
	if err := zone.WriteZoneFile(w, out); err != nil {
		return fmt.Errorf("writing %s: %w", z.Name, err)
	}
	return nil
}

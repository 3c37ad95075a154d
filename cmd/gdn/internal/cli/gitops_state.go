package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/zone"
)

// objectKey identifies an object in a zone. The name is empty for singletons.
type objectKey struct{ kind, name string }

// object is a normalized JSON body and its revision. The revision is 0 if the object came from a
// file or was never saved.
type object struct {
	body     []byte
	revision int64
}

// zoneState is a zone's normalized content, read from the control plane or a file.
type zoneState struct {
	name    zone.Name
	records []zone.Record // sorted, without duplicates
	objects map[objectKey]object
	// revision is the zone's revision when it was read, or 0 for a file.
	revision int64
}

// emptyBody is the JSON of a singleton that has only default values.
const emptyBody = "{}"

// readAttempts limits attempts to read a zone that is being edited concurrently.
const readAttempts = 5

// readZone returns a consistent copy of a zone. It retries until the zone's revision is the same
// before and after reading.
func (a *app) readZone(ctx context.Context, c *api.Client, name string) (*zoneState, error) {
	before, err := c.Zone(ctx, name)
	if err != nil {
		return nil, err
	}
	for range readAttempts {
		state, err := a.readZoneOnce(ctx, c, before.Name)
		var problem *api.Error
		if err != nil && (!errors.As(err, &problem) || problem.Status != http.StatusNotFound) {
			return nil, err
		}
		// A 404 for a listed object indicates a concurrent edit. This call also detects deletion of
		// the zone.
		after, zoneErr := c.Zone(ctx, before.ID)
		if zoneErr != nil {
			return nil, zoneErr
		}
		if err == nil && after.Revision == before.Revision {
			state.revision = after.Revision
			return state, nil
		}
		before = after
	}
	return nil, hint(fmt.Errorf("zone %s kept changing while it was being read", before.Name), "try again")
}

func (a *app) readZoneOnce(ctx context.Context, c *api.Client, name string) (*zoneState, error) {
	parsed, err := zone.ParseName(name)
	if err != nil {
		return nil, fmt.Errorf("invalid zone name from the control plane: %w", err)
	}
	s := &zoneState{name: parsed, objects: map[objectKey]object{}}
	records, err := a.records(ctx, c, name, api.RecordFilter{})
	if err != nil {
		return nil, err
	}
	for _, r := range records {
		content := r.Content
		if t, err := zone.ParseRRType(r.Type); err == nil {
			content = zone.WrittenContent(t, content)
		}
		record, err := zone.ParseRecord(parsed, r.Name+".", r.Type, content, r.TTL, r.Proxied)
		if err != nil {
			return nil, fmt.Errorf("%s: invalid record %s from the control plane: %w", name, recordLine(r), err)
		}
		s.records = append(s.records, record)
	}
	sortRecords(s.records, parsed)
	for _, k := range objectKinds() {
		all := []string{""}
		if !k.single {
			if all, err = k.names(ctx, c, name); err != nil {
				return nil, err
			}
		}
		for _, one := range all {
			body, revision, err := k.get(ctx, c, name, one)
			if err != nil {
				return nil, err
			}
			s.objects[objectKey{k.member, one}] = object{body, revision}
		}
	}
	return s, nil
}

// sortRecords sorts records by name (apex first), type and content.
func sortRecords(records []zone.Record, apex zone.Name) {
	slices.SortFunc(records, func(a, b zone.Record) int {
		if a.Name != b.Name && (a.Name == apex || b.Name == apex) {
			if a.Name == apex {
				return -1
			}
			return 1
		}
		return cmp.Or(a.Name.Compare(b.Name), cmp.Compare(a.Type, b.Type), a.Compare(b))
	})
}

// objectNames lists the names of a kind's objects, sorted.
func (s *zoneState) objectNames(kind string) []string {
	var out []string
	for key := range s.objects {
		if key.kind == kind {
			out = append(out, key.name)
		}
	}
	slices.Sort(out)
	return out
}

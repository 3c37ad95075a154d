package console

import (
	"context"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
)

var errRecordExists = &client.Error{Status: http.StatusConflict, Code: "exists", Detail: "This record already exists."}

// publishRecord replaces old with e, and leaves the other records of their sets. old is nil for a new
// record, and e for a deletion.
func (p *publication) publishRecord(zoneName string, old *client.Record, e *client.RecordEdit) error {
	var ops []client.Operation
	if old != nil {
		contents, err := p.r.savedContents(old.Name, old.Type)
		if err != nil {
			return err
		}
		if !slices.Contains(contents, old.Content) {
			return errConflict
		}
		ops = append(ops, client.Operation{
			Op: string(change.Remove), Name: old.Name + ".", Type: old.Type, Contents: []string{old.Content},
			If: &client.Precondition{Contents: contents},
		})
	}
	if e != nil {
		if err := p.r.checkDuplicate(zoneName, old, e); err != nil {
			return err
		}
		add := client.Operation{
			Op: string(change.Add), Name: e.Name, Type: e.Type, Contents: []string{e.Content}, Proxied: &e.Proxied, ZeroTTL: e.ZeroTTL,
		}
		// A TTL applies to the whole set, so a new record without one must not reset it.
		if !e.ZeroTTL && (old != nil || e.TTL != 0) {
			add.TTL = &e.TTL
		}
		ops = append(ops, add)
	}
	return p.send(client.Edit{Zone: zoneName, Operations: ops})
}

// checkDuplicate fails if e is another saved record than old, whose TTL and proxying it would overwrite.
func (r *request) checkDuplicate(zoneName string, old *client.Record, e *client.RecordEdit) error {
	apex, _ := zone.ParseName(zoneName) // it comes from the API
	parsed, err := zone.ParseRecord(apex, e.Name, e.Type, e.Content, 0, false)
	if err != nil {
		return nil // the publication reports invalid input
	}
	name := parsed.Name.String()
	staysInSet := old != nil && old.Name == name && old.Type == e.Type
	if staysInSet && old.Content == parsed.Content {
		return nil
	}
	contents, err := r.savedContents(name, e.Type)
	if slices.Contains(contents, parsed.Content) {
		return errRecordExists
	}
	return err
}

// savedContents returns the values of a saved record set.
func (r *request) savedContents(name, recordType string) (contents []string, _ error) {
	set, err := collect(r, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Record], error) {
		return r.api.Records(ctx, r.zone, client.RecordFilter{Name: name + ".", Type: recordType}, o)
	})
	for _, record := range set {
		contents = append(contents, record.Content)
	}
	return contents, err
}

package console

import (
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/control"
	"github.com/guardyn-edge/guardyn/internal/text/idn"
)

// apexCursor starts a cursor that continues the records of the apex. API cursors never contain it.
const apexCursor = "~"

// listRecords returns a page of the matching records. Those of the apex come first, which the API
// sorts among the others.
func listRecords(r *request, apex string) (*client.Page[client.Record], error) {
	f, o := client.RecordFilter{Search: r.param("q"), Type: r.param("type")}, r.pageOptions()
	out := new(client.Page[client.Record])
	if cursor, ok := strings.CutPrefix(o.Cursor, apexCursor); ok || cursor == "" {
		page, err := r.api.Records(r.ctx, r.zone, client.RecordFilter{Name: "@", Search: f.Search, Type: f.Type}, client.PageOptions{Limit: o.Limit, Cursor: cursor})
		if err != nil {
			return nil, err
		}
		if out.Items, o.Cursor = page.Items, ""; page.Next != "" {
			out.Next = apexCursor + page.Next
			return out, nil
		}
	}
	for {
		page, err := r.api.Records(r.ctx, r.zone, f, o)
		if err != nil {
			return nil, err
		}
		others := slices.DeleteFunc(page.Items, func(x client.Record) bool { return x.Name == apex })
		if len(others) > 0 || page.Next == "" {
			out.Items, out.Next = append(out.Items, others...), page.Next
			return out, nil
		}
		o.Cursor = page.Next
	}
}

// pendingRecords is how the saved records differ from the live ones.
type pendingRecords struct {
	edited  map[[2]string]bool // by name and type, and content
	removed int                // live records whose content is no longer saved
	unknown bool
}

// readPendingRecords needs r.status. A failure must not prevent editing, so it only sets unknown.
func readPendingRecords(r *request) (p pendingRecords) {
	if r.status.State == control.ZoneLive {
		return p
	}
	pending, err := r.api.PendingChanges(r.ctx, r.zone)
	if p.unknown = err != nil; p.unknown {
		return p
	}
	p.edited = map[[2]string]bool{}
	for _, o := range pending.Objects {
		if o.Kind != "records" {
			continue
		}
		var before, after []client.Record
		_, _ = json.Unmarshal(o.Before, &before), json.Unmarshal(o.After, &after) // an absent side stays empty
		live := map[string]client.Record{}
		for _, record := range before {
			live[record.Content] = record
		}
		for _, record := range after {
			p.edited[[2]string{o.Name, record.Content}] = live[record.Content] != record
			delete(live, record.Content)
		}
		p.removed += len(live)
	}
	return p
}

func (p pendingRecords) has(record client.Record) bool {
	return p.edited[[2]string{record.Name + " " + record.Type, record.Content}]
}

// unicodeForm returns text with its international names in Unicode, or "" if it has none.
func unicodeForm(text string) string {
	u := idn.Unicode(text)
	return pick(u == text, "", excerpt(u))
}

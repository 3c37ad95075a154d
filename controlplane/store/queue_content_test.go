package store_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
)

func TestChangesShareTheirModules(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			ctx, url, start := t.Context(), d.made(t), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
			queue, raw := open(t, url).Tables().Queue, d.raw(t, url)
			stored := func() (bytes int) {
				t.Helper()
				query := `SELECT (SELECT coalesce(sum(length(content)), 0) FROM edge.change) + (SELECT coalesce(sum(length(data)), 0) FROM edge.change_part)`
				succeeds(t, raw.QueryRowContext(ctx, inDialect(d.name, query)).Scan(&bytes))
				return bytes
			}
			const moduleSize = 1_200_000 // two parts
			add := func(at time.Time) *change.Change {
				c := &change.Change{ID: at.String(), CreatedAt: at, Content: new(change.Content)}
				c.Kind, c.State, c.UpdatedAt = change.KindApply, change.Queued, at
				for i := range 5 {
					body := fmt.Sprintf(`{"env":{"module":"small"},"module":"%s","time":"%ds"}`, strings.Repeat("A", moduleSize), i)
					edit := change.Edit{Item: change.Item{Kind: "function", Name: "f"}, After: change.Value{Body: body}}
					c.Content.Zones = append(c.Content.Zones, change.ZoneContent{Edits: []change.Edit{edit}})
				}
				c.Content.Reviewed = []string{"a" + strings.Repeat("é", moduleSize/2)} // a part must not end inside a character
				succeeds(t, queue.Add(ctx, c))
				return c
			}
			cancel := func(c *change.Change) {
				c.State = change.Cancelled
				_, err := queue.Update(ctx, []*change.Change{c})
				succeeds(t, err)
			}
			first, second := add(start), add(start.Add(time.Hour))
			if got := stored(); got > 2*moduleSize+50_000 {
				t.Errorf("ten copies of a module and two of a text take %d bytes", got)
			}
			backlog, err := queue.Backlog(ctx)
			if err != nil || backlog.Changes[0].Size < 5*moduleSize {
				t.Errorf("the size of a change omits its modules: %v", err)
			}

			cancel(first)
			succeeds(t, queue.Prune(ctx, start.Add(2*time.Hour)))
			loaded := &change.Change{ID: second.ID}
			if err := queue.LoadContent(ctx, []*change.Change{loaded}); err != nil || !reflect.DeepEqual(loaded.Content, second.Content) {
				t.Errorf("the content of the remaining change differs: %v", err)
			}
			cancel(second)
			succeeds(t, queue.Prune(ctx, start.Add(2*time.Hour)))
			if got := stored(); got != 0 {
				t.Errorf("%d bytes remain after the last change", got)
			}
		})
	}
}

func succeeds(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// inDialect removes the schema from a statement for SQLite.
func inDialect(database, statement string) string {
	if database == "SQLite" {
		return strings.ReplaceAll(statement, "edge.", "")
	}
	return statement
}

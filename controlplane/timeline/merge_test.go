package timeline

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func TestPagesOfALongHistoryAreBoundedAndComplete(t *testing.T) {
	const generations = 100_000
	reads := 0
	// A source has a row in every step-th generation, and shows every shown-th of those.
	source := func(name string, step, shown uint64) readFunc {
		return func(_ context.Context, after string) (model.Listing[row], error) {
			reads++
			g := uint64(generations)
			if after != "" {
				g = parseNumber(after) - step
			}
			var rows []row
			for ; g > 0 && len(rows) < batchRows; g -= step {
				r := row{key: fmt.Sprint(g), position: Position{1, g}}
				if g%(step*shown) == 0 {
					r.entry = &Entry{ID: fmt.Sprint(name, g)}
				}
				rows = append(rows, r)
			}
			return model.NewListing(rows, model.Page{Limit: batchRows}, func(r row) string { return r.key }), nil
		}
	}
	var want []string
	for g := generations; g > 0; g -= 10_000 {
		if g%20_000 == 0 {
			want = append(want, fmt.Sprint("a", g))
		}
		want = append(want, fmt.Sprint("b", g))
	}
	for _, limit := range []int{1, 4, 100} {
		var got []string
		for page := (model.Page{Limit: limit}); ; {
			reads = 0
			l, err := merge(t.Context(), []readFunc{source("a", 1, 20_000), source("b", 10_000, 1)}, page)
			if err != nil || reads > maxBatches || len(l.Items) > limit {
				t.Fatalf("a page has %d entries after %d reads: %v", len(l.Items), reads, err)
			}
			for _, e := range l.Items {
				got = append(got, e.ID)
			}
			if page.After = l.Next; l.Next == "" {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("pages of %d: got %v, want %v", limit, got, want)
		}
	}
}

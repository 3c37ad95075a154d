package timeline

import (
	"context"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// A DHCP server makes thousands of changes between two by people. With Query.Runs, the newest update
// of such a run stands for all of it.

// Run describes consecutive dynamic updates.
type Run struct {
	Updates int
	// First and Since are the ID and the time of the oldest.
	First string
	Since time.Time
}

// RunStore reads past dynamic updates.
type RunStore interface {
	// RunUpTo returns the run of the zones that ends with an update.
	RunUpTo(ctx context.Context, ids []zone.ID, update string) (Run, error)
	// VersionsWithoutFolds is like Store.ZoneVersions, without those in which only updates changed the zones.
	VersionsWithoutFolds(ctx context.Context, ids []zone.ID, p model.Page) ([]model.ZoneVersion, error)
}

func (r *reader) joinsRuns() bool {
	return r.query.Runs && !r.query.Open && r.ids != nil
}

// joinRuns leaves one row for each run in a batch of changes.
func (r *reader) joinRuns(ctx context.Context, batch model.Listing[row]) (model.Listing[row], error) {
	var rows []row
	var open *Run // the run of the last row
	for _, next := range batch.Items {
		if next.entry.Change.Author.Key == nil {
			open = nil
			rows = append(rows, next)
			continue
		}
		if open == nil {
			open = &next.entry.run
			rows = append(rows, next)
		}
		*open = Run{Updates: open.Updates + 1, First: next.key, Since: next.at}
		rows[len(rows)-1].key = open.First
	}
	batch.Items = rows
	if open == nil || batch.Next != open.First {
		return batch, nil
	}

	// The run may continue for many batches.
	rest, err := r.runs.RunUpTo(ctx, r.ids, open.First)
	if err != nil {
		return batch, err
	}
	rest.Updates += open.Updates - 1
	*open = rest
	rows[len(rows)-1].key = rest.First
	batch.Next = rest.First
	return batch, nil
}

// describeRuns sets the messages of the entries that stand for a run.
func describeRuns(entries []*Entry) {
	for _, e := range entries {
		if e.run.Updates > 1 {
			e.Message = fmt.Sprintf("the last of %d dynamic updates since %s", e.run.Updates, e.run.Since.UTC().Format(time.RFC3339))
		}
	}
}

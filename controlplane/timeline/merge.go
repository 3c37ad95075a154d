package timeline

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// A page reads each source in batches of batchRows, and ends early after maxBatches. Its cost is thus
// independent of the length of the history.
const (
	batchRows  = 200
	maxBatches = 30
)

// row is an item of a source.
type row struct {
	key      string // the cursor that continues after it
	position Position
	at       time.Time
	entry    *Entry // nil if the timeline omits the row
}

// newer orders by publication where both rows have one, because the clocks of control planes differ.
func (a row) newer(b row) bool {
	if a.position == (Position{}) || b.position == (Position{}) {
		return a.at.After(b.at)
	}
	return cmp.Or(cmp.Compare(a.position.Epoch, b.position.Epoch), cmp.Compare(a.position.Generation, b.position.Generation)) > 0
}

// readFunc returns the batch of a source that follows a cursor, newest first.
type readFunc func(ctx context.Context, after string) (model.Listing[row], error)

// stream is the progress of a page in one source.
type stream struct {
	read  readFunc
	after string // the cursor of the next page
	rows  []row
	next  string // the cursor of the next batch
	ended bool   // there is no next batch
}

// fill reads batches until s has a row or has ended. It reports false if batches reaches 0 first.
func (s *stream) fill(ctx context.Context, batches *int) (bool, error) {
	for len(s.rows) == 0 && !s.ended {
		s.after = s.next
		if *batches == 0 {
			return false, nil
		}
		*batches--
		batch, err := s.read(ctx, s.next)
		if err != nil {
			return false, err
		}
		s.rows, s.next, s.ended = batch.Items, batch.Next, batch.Next == ""
	}
	return true, nil
}

// merge returns a page of the sources' entries. Its cursor joins one cursor for each source, so no
// entry is lost or repeated, whatever their order. Earlier sources win ties.
func merge(ctx context.Context, reads []readFunc, page model.Page) (l model.Listing[*Entry], _ error) {
	cursors := make([]string, len(reads))
	if page.After != "" {
		cursors = strings.Split(page.After, ",")
	}
	if len(cursors) != len(reads) {
		return l, badCursor(page.After)
	}
	streams := make([]*stream, len(reads))
	for i, read := range reads {
		streams[i] = &stream{read: read, after: cursors[i], next: cursors[i]}
	}
	cursor := func() string {
		for i, s := range streams {
			cursors[i] = s.after
		}
		return strings.Join(cursors, ",")
	}
	batches := maxBatches
	for {
		var newest *stream
		for _, s := range streams {
			filled, err := s.fill(ctx, &batches)
			if err != nil {
				return l, err
			}
			if !filled {
				l.Next = cursor()
				return l, nil
			}
			if len(s.rows) > 0 && (newest == nil || s.rows[0].newer(newest.rows[0])) {
				newest = s
			}
		}
		if newest == nil {
			return l, nil
		}
		head := newest.rows[0]
		if head.entry != nil {
			if len(l.Items) == page.Limit {
				l.Next = cursor()
				return l, nil
			}
			head.entry.Position = head.position
			l.Items = append(l.Items, head.entry)
		}
		newest.rows, newest.after = newest.rows[1:], head.key
	}
}

func badCursor(text string) error {
	return fmt.Errorf("listing the timeline from page cursor %.80q: %w", text, model.ErrNotFound)
}

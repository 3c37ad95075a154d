package idle

import (
	"context"
	"sync"
	"time"
)

// closed is ready at all times.
var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Database tracks whether this process is the only user of a database. While it is, it knows of every
// write, and no other process needs its leases or unsaved state. A nil or zero Database is shared.
type Database struct {
	mu sync.Mutex
	// Both are nil while the database is shared.
	changed, shared chan struct{}
}

// SetAlone records whether this process is the only user.
func (d *Database) SetAlone(alone bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case alone && d.shared == nil:
		d.changed, d.shared = make(chan struct{}), make(chan struct{})
	case !alone && d.shared != nil:
		close(d.changed)
		close(d.shared)
		d.changed, d.shared = nil, nil
	}
}

// Notify makes every Reader due. Call it after each commit.
func (d *Database) Notify() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.changed != nil {
		close(d.changed)
		d.changed = make(chan struct{})
	}
}

// Alone reports whether this process is the only user.
func (d *Database) Alone() bool { return d.Shared() != closed }

// Shared returns a channel that is closed once there may be another user, which may already be the case.
func (d *Database) Shared() <-chan struct{} {
	_, shared := d.channels()
	return shared
}

func (d *Database) channels() (changed, shared <-chan struct{}) {
	if d == nil {
		return closed, closed
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.shared == nil {
		return closed, closed
	}
	return d.changed, d.shared
}

type contextKey struct{}

// NewContext returns a context for the background loops that use d.
func NewContext(ctx context.Context, d *Database) context.Context {
	return context.WithValue(ctx, contextKey{}, d)
}

// FromContext returns the Database of NewContext, or nil.
func FromContext(ctx context.Context) *Database {
	d, _ := ctx.Value(contextKey{}).(*Database)
	return d
}

// A Reader tells one loop whether it has to read the database. For example, the queue finds no change
// to publish, and is then not due until the next commit. If it finds one that has to wait, it calls
// Again, because time alone can make that ready. On a shared database a Reader is always due.
type Reader struct {
	database *Database
	due      <-chan struct{}
}

// NewReader returns a Reader that is due.
func (d *Database) NewReader() *Reader { return &Reader{d, closed} }

// Due returns a channel that is closed once the Reader is due.
func (r *Reader) Due() <-chan struct{} { return r.due }

// Begin reports whether the Reader was due, in which case the caller must now read. A commit during
// that read makes it due again.
func (r *Reader) Begin() bool {
	select {
	case <-r.due:
		r.due, _ = r.database.channels()
		return true
	default:
		return false
	}
}

// Again makes the Reader due, after a failed read or while the loop has work that depends on the time.
func (r *Reader) Again() { r.due = closed }

// Next waits until the Reader is due, and then calls Sleep and Begin. It returns false if ctx is done first.
func (r *Reader) Next(ctx context.Context, pause time.Duration) bool {
	select {
	case <-r.due:
		return Sleep(ctx, pause) && r.Begin()
	case <-ctx.Done():
		return false
	}
}

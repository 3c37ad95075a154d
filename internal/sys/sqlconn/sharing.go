package sqlconn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/idle"
)

const (
	// sharingCheck is how often WatchSharing looks for other users. gdn migrate expects a running
	// control plane to take its lease within 4 s.
	sharingCheck = idle.Beat
	// aloneAfter is how long there must be no sign of another user. Some connect only for a moment, but
	// repeatedly.
	aloneAfter = 16 * time.Second
	// longestRest is how long readers go without a read. It serves work that falls due by the hour, and
	// finds a damaged file.
	longestRest = 70 * time.Second
)

// sharing finds out whether anything but one pool uses a SQLite file. It needs no help from the others,
// which may be earlier releases or the sqlite3 shell.
//
// A second control plane shows by its lock on the WAL index. A command that connects, writes and leaves
// between two checks shows by the index's count of commits, which has moved without a commit of this pool.
type sharing struct {
	driver.Driver // so that sql.DB.Driver leads here
	path          string
	state         idle.Database

	mu         sync.Mutex // held during a commit, so that a check does not take it for another user's
	index      *walIndex  // nil unless WatchSharing runs and can read it
	commits    uint32
	sharedAt   time.Time // of the last sign of another user
	notifiedAt time.Time
}

// Sharing returns what WatchSharing finds out about a pool. It is nil unless that is a writer from SQLite.
func Sharing(writer *sql.DB) *idle.Database {
	if s, ok := writer.Driver().(*sharing); ok {
		return &s.state
	}
	return nil
}

// WatchSharing keeps the result of Sharing current until ctx is done. Without it, and if it cannot tell,
// the database counts as shared.
func WatchSharing(ctx context.Context, writer *sql.DB) {
	s, ok := writer.Driver().(*sharing)
	if !ok {
		return
	}
	for running := true; running; running = idle.Sleep(ctx, sharingCheck) {
		s.check()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropIndex()
}

func (s *sharing) check() {
	s.mu.Lock()
	defer s.mu.Unlock()
	// SQLite deletes the index whenever its last connection closes.
	if s.index == nil || s.index.deleted() {
		s.dropIndex()
		s.index = openWALIndex(s.path)
	}
	if s.index == nil || s.readCommits() || s.index.hasOtherUsers() {
		s.markShared()
	}
	s.state.SetAlone(time.Since(s.sharedAt) >= aloneAfter)
	if time.Since(s.notifiedAt) >= longestRest {
		s.notify()
	}
}

// readCommits reports whether there may have been a commit since its last call.
func (s *sharing) readCommits() (moved bool) {
	commits, err := s.index.commits()
	moved = err != nil || commits != s.commits
	s.commits = commits
	return moved
}

func (s *sharing) markShared() {
	s.sharedAt = time.Now()
	s.state.SetAlone(false)
}

func (s *sharing) notify() {
	s.notifiedAt = time.Now()
	s.state.Notify()
}

func (s *sharing) dropIndex() {
	s.markShared()
	if s.index != nil {
		s.index.release()
		s.index = nil
	}
}

// watchedTx is a transaction of the writer.
type watchedTx struct {
	driver.Tx
	sharing *sharing
}

func (t watchedTx) Commit() error {
	s := t.sharing
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.index == nil {
		return t.Tx.Commit()
	}
	if s.readCommits() {
		s.markShared()
	}
	err := t.Tx.Commit()
	s.readCommits()
	s.notify() // the commit may have succeeded despite an error
	return err
}

// watchedConnector is like cachingConnector, and its connections also report their commits.
type watchedConnector struct {
	driver.Connector
	sharing *sharing
}

func (c watchedConnector) Driver() driver.Driver { return c.sharing }

// Close is called by sql.DB.Close, after it has closed the connections.
func (watchedConnector) Close() error {
	closeDeletedIndexes()
	return nil
}

func (c watchedConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := connectSQLite(ctx, c.Connector)
	if err != nil {
		return nil, err
	}
	return newCachingConn(watchedConn{conn, c.sharing}), nil
}

type watchedConn struct {
	sqliteConn
	sharing *sharing
}

func (c watchedConn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	tx, err := c.sqliteConn.BeginTx(ctx, o)
	if err != nil {
		return nil, err
	}
	return watchedTx{tx, c.sharing}, nil
}

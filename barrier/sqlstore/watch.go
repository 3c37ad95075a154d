package sqlstore

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/sys/sqlconn"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// Settings for the PostgreSQL LISTEN connection: the range of the exponential reconnect backoff,
// the connection timeout, and the idle time before a ping.
const (
	listenBackoff    = 100 * time.Millisecond
	listenMaxBackoff = 10 * time.Second
	listenTimeout    = 10 * time.Second
	listenSilence    = 30 * time.Second
)

// hintTimeout limits sending a vote notification, including during Close.
const hintTimeout = 2 * time.Second

// watches delivers notifications to this process's watchers. One goroutine detects other processes'
// writes over a single connection. Another notifies other processes of local votes. Both start on
// first use and stop when the Store closes.
type watches struct {
	store   *Store
	poll    time.Duration
	silence time.Duration

	mu       sync.Mutex
	channels map[barrier.Topic]map[chan struct{}]struct{}
	running  bool          // the listening goroutine has started
	telling  bool          // the notifying goroutine has started
	votes    chan struct{} // holds one pending vote notification
	ended    bool
	ctx      context.Context // stops both goroutines
	cancel   context.CancelFunc
	done     sync.WaitGroup
}

func (w *watches) start(s *Store, poll time.Duration) {
	w.store, w.poll, w.silence = s, poll, listenSilence
	w.channels = map[barrier.Topic]map[chan struct{}]struct{}{barrier.TopicHead: {}, barrier.TopicVotes: {}}
	w.votes = make(chan struct{}, 1)
	w.ctx, w.cancel = context.WithCancel(context.Background())
}

func (w *watches) stop() {
	w.mu.Lock()
	w.ended = true
	w.mu.Unlock()
	w.cancel()
	w.done.Wait()
}

// Watch implements barrier.Reader. On PostgreSQL, notifications are lost while the LISTEN
// connection is down, so all watchers are woken when it reconnects. A process that crashes just
// after voting may send no notification. On SQLite and behind a transaction pooler, writes are
// detected within the poll interval.
func (s *Store) Watch(ctx context.Context, t barrier.Topic) <-chan struct{} {
	c := make(chan struct{}, 1)
	w := &s.watches
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.channels[t] == nil {
		w.channels[t] = map[chan struct{}]struct{}{}
	}
	w.channels[t][c] = struct{}{}
	context.AfterFunc(ctx, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.channels[t], c)
		close(c)
	})
	if !w.running && !w.ended {
		w.running = true
		w.done.Go(w.run)
	}
	return c
}

// tell wakes this process's watchers without blocking. It skips those with a pending notification.
func (s *Store) tell(head, votes bool) {
	w := &s.watches
	w.mu.Lock()
	defer w.mu.Unlock()
	for topic, told := range map[barrier.Topic]bool{barrier.TopicHead: head, barrier.TopicVotes: votes} {
		if !told {
			continue
		}
		for c := range w.channels[topic] {
			select {
			case c <- struct{}{}:
			default:
			}
		}
	}
}

// hintVotes queues a PostgreSQL vote notification without blocking.
func (w *watches) hintVotes() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ended {
		return
	}
	select {
	case w.votes <- struct{}{}:
	default: // a notification is already pending
	}
	if !w.telling {
		w.telling = true
		w.done.Go(w.tellVotes)
	}
}

func (w *watches) tellVotes() {
	// Commit asynchronously, because losing a notification in a crash is harmless.
	send := func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(w.ctx), hintTimeout)
		defer cancel()
		leave, err := w.store.gate.enter(ctx)
		if err != nil {
			return
		}
		defer leave()
		_, _ = w.store.writer.ExecContext(ctx, `SELECT set_config('synchronous_commit', 'off', true), pg_notify($1, '')`,
			w.store.channel(barrier.TopicVotes)) // on failure, watchers catch up at their next poll
	}
	for {
		select {
		case <-w.votes:
			send()
		case <-w.ctx.Done():
			select {
			case <-w.votes: // flush before closing
				send()
			default:
			}
			return
		}
	}
}

func (w *watches) run() {
	if w.store.dialect == SQLite {
		w.pollFile()
		return
	}
	for delay := listenBackoff; w.ctx.Err() == nil; delay = min(2*delay, listenMaxBackoff) {
		if w.listen() {
			delay = listenBackoff
		}
		wait.Sleep(w.ctx, delay) // the loop condition checks the context
	}
}

// pollFile polls the head revision and vote counter in SQLite, unless the file is known to be unchanged.
func (w *watches) pollFile() {
	type counters struct{ head, votes sql.Null[int64] }
	var last counters
	reads := sqlconn.Sharing(w.store.writer).NewReader()
	for first := true; ; {
		var now counters
		err := w.store.reader.QueryRowContext(w.ctx, `SELECT max(revision), max(votes) FROM barrier_head WHERE cohort = ?`, w.store.cohort).
			Scan(&now.head, &now.votes)
		if err == nil {
			w.store.tell(first || now.head != last.head, first || now.votes != last.votes)
			last, first = now, false
		} else {
			reads.Again()
		}
		if !reads.Next(w.ctx, w.poll) {
			return
		}
	}
}

// channel returns the PostgreSQL channel for a topic. It hashes the cohort name, which can exceed
// the 63-byte identifier limit.
func (s *Store) channel(t barrier.Topic) string {
	sum := sha256.Sum256([]byte(s.cohort))
	return fmt.Sprintf("barrier_%s_%s", t, hex.EncodeToString(sum[:8]))
}

// changeCounters selects one value that changes with a cohort's head and one for its votes.
const changeCounters = `SELECT ARRAY[
	(SELECT coalesce(max(revision), 0) FROM barrier.head WHERE cohort = $1),
	(SELECT coalesce(sum(incarnation), 0) FROM barrier.member WHERE cohort = $1) +
	(SELECT coalesce(sum(xmin::text::bigint), 0) FROM barrier.ballot WHERE cohort = $1
		AND generation = (SELECT rollout_generation FROM barrier.head WHERE cohort = $1))]::text[]`

// listen receives notifications until the connection fails or the Store closes. It reports whether
// it started listening or polling.
func (w *watches) listen() (listened bool) {
	s := w.store
	cfg, err := s.listenConfig(w.ctx)
	if err != nil {
		return false
	}
	connecting, cancel := context.WithTimeout(w.ctx, listenTimeout)
	defer cancel()
	conn, err := pgx.ConnectConfig(connecting, cfg)
	if err != nil {
		return false
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(w.ctx), time.Second)
		defer cancel()
		_ = conn.Close(closing) // the connection has no pending writes
	}()
	shared, err := sqlconn.SharesSessions(connecting, conn)
	if err != nil {
		return false
	}
	if shared {
		sqlconn.PollChanges(w.ctx, conn, w.poll, func(i int) { s.tell(i == 0, i == 1) }, changeCounters, s.cohort)
		return true
	}
	head, votes := s.channel(barrier.TopicHead), s.channel(barrier.TopicVotes)
	for _, channel := range []string{head, votes} {
		if _, err := conn.Exec(connecting, "LISTEN "+channel); err != nil {
			return false
		}
	}
	s.tell(true, true) // changes may have been missed while disconnected
	for {
		waiting, cancel := context.WithTimeout(w.ctx, w.silence)
		n, err := conn.WaitForNotification(waiting)
		cancel()
		switch {
		case err == nil:
			s.tell(n.Channel == head, n.Channel == votes)
		case w.ctx.Err() != nil || conn.IsClosed():
			return true
		default:
			asking, cancel := context.WithTimeout(w.ctx, listenTimeout)
			err := conn.Ping(asking)
			cancel()
			if err != nil {
				return true
			}
		}
	}
}

// listenConfig returns a copy of the pool's connection settings.
func (s *Store) listenConfig(ctx context.Context) (cfg *pgx.ConnConfig, err error) {
	ctx, cancel := context.WithTimeout(ctx, listenTimeout)
	defer cancel()
	leave, err := s.gate.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	conn, err := s.reader.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // returns the connection to the pool
	err = conn.Raw(func(driver any) error {
		c, ok := driver.(interface{ Conn() *pgx.Conn })
		if !ok {
			return fmt.Errorf("unsupported database driver %T: use pgx", driver)
		}
		cfg = c.Conn().Config()
		cfg.OnNotification = nil // the copied callback would buffer them in the pooled connection
		return nil
	})
	return cfg, err
}

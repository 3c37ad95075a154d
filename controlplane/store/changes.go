package store

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/guardyn-edge/guardyn/internal/sys/sqlconn"
)

// hints broadcasts change notifications within this process. The zero value is ready to use.
type hints struct {
	mu        sync.Mutex
	listeners map[chan struct{}]struct{}
}

// tell notifies all listeners without blocking. Unread notifications are coalesced.
func (h *hints) tell() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for c := range h.listeners {
		hint(c)
	}
}

func hint(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (h *hints) join(c chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.listeners == nil {
		h.listeners = make(map[chan struct{}]struct{})
	}
	h.listeners[c] = struct{}{}
}

func (h *hints) leave(c chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.listeners, c)
}

// notifyChannel is the Postgres NOTIFY channel used by the trigger on the platform row.
const notifyChannel = "guardyn_edge"

// Exponential back-off range and connection timeout for the Postgres listener.
const (
	listenBackoff    = 100 * time.Millisecond
	listenMaxBackoff = 10 * time.Second
	listenTimeout    = 10 * time.Second
)

// changePoll is the polling interval behind a pooler that cannot deliver notifications.
const changePoll = 100 * time.Millisecond

// Changes implements controlplane.ChangeStore. Writes through this DB are signalled immediately. On
// Postgres, it also listens for other processes' writes on a dedicated connection.
func (db *DB) Changes(ctx context.Context) <-chan struct{} {
	c := make(chan struct{}, 1)
	db.hints.join(c)
	go func() {
		defer close(c)
		defer db.hints.leave(c) // runs before close, so nothing sends on a closed channel
		if db.listen == nil {
			<-ctx.Done()
			return
		}
		for wait := listenBackoff; ctx.Err() == nil; wait = min(2*wait, listenMaxBackoff) {
			if db.listenOnce(ctx, c) {
				wait = listenBackoff
			}
			pause := time.NewTimer(wait)
			select {
			case <-ctx.Done():
			case <-pause.C:
			}
			pause.Stop()
		}
	}()
	return c
}

// listenOnce forwards notifications until the connection fails or ctx is done. It reports whether
// it started listening or polling.
func (db *DB) listenOnce(ctx context.Context, c chan struct{}) (listened bool) {
	connecting, cancel := context.WithTimeout(ctx, listenTimeout)
	defer cancel()
	conn, err := pgx.ConnectConfig(connecting, db.listen.Copy())
	if err != nil {
		return false
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = conn.Close(closing) // best effort
	}()
	shared, err := sqlconn.SharesSessions(connecting, conn)
	if err != nil {
		return false
	}
	if shared {
		// xmin changes with every update of the row.
		sqlconn.PollChanges(ctx, conn, changePoll, func(int) { hint(c) }, `SELECT ARRAY[xmin::text] FROM edge.platform`)
		return true
	}
	if _, err := conn.Exec(connecting, "LISTEN "+notifyChannel); err != nil {
		return false
	}
	hint(c) // changes may have been missed while disconnected
	for {
		waiting, cancel := context.WithTimeout(ctx, listenTimeout)
		_, err := conn.WaitForNotification(waiting)
		cancel()
		if err == nil {
			hint(c)
		} else if _, err := conn.Exec(ctx, "SELECT 1"); err != nil {
			return true // the connection is broken, not just quiet
		}
	}
}

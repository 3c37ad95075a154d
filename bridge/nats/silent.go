package nats

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/clientconn"
)

// silenceTimeout is how long a server may send nothing, apart from the time for an upload. It
// replaces the library's write timeout and its count of missed pings, which wait behind uploads.
const silenceTimeout = 3 * pingInterval

// watchSilence fails the socket if it makes no progress. It returns when ctx ends.
func (s *Session) watchSilence(ctx context.Context, socket *clientconn.Conn) {
	for since, check := time.Now(), time.Tick(time.Second); ; {
		select {
		case now := <-check:
			if socket.Received() {
				since = now
			} else if quiet := now.Sub(since); quiet >= silenceTimeout && quiet >= silenceTimeout+clientconn.Allowance(s.uploading()) {
				_ = socket.SetDeadline(now) // the library reports the timeout and reconnects
			}
		case <-ctx.Done():
			return
		}
	}
}

// uploading returns how many bytes may have to reach the server before it responds. A stream
// confirms each message, and core NATS a whole batch.
func (s *Session) uploading() (bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.out.sent {
		if s.cfg.Session.Core {
			bytes += len(o.Payload)
		} else {
			bytes = max(bytes, len(o.Payload))
		}
	}
	return bytes
}

// flush waits until the server has read everything written so far, however long that takes.
func (on *connection) flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 24*time.Hour) // the library requires a deadline
	defer cancel()
	return on.nc.FlushWithContext(ctx)
}

// catchUp waits until the subscriptions have handled everything that the server has sent so far.
func (on *connection) catchUp(ctx context.Context) error {
	if err := on.flush(ctx); err != nil {
		return err
	}
	handled := make(chan struct{})
	if err := on.nc.Barrier(func() { close(handled) }); err != nil {
		return err
	}
	select {
	case <-handled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

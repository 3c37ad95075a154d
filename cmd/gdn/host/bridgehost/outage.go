package bridgehost

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/barrier/dynamo"
	"github.com/guardyn-edge/guardyn/barrier/slotfile"
	"github.com/guardyn-edge/guardyn/bridge/source"
	"github.com/guardyn-edge/guardyn/internal/sys/sqlconn"
)

// startupWait is how long a member that has a confirmed document waits for each database.
const startupWait = 3 * time.Second

// hasConfirmed reports whether the member can start without its databases. Errors are reported
// later, when the state directory is opened for use.
func hasConfirmed(ctx context.Context, cfg BridgeConfig) bool {
	dir := filepath.Join(cfg.StateDir, cfg.Cohort)
	if _, err := os.Stat(dir); err != nil || cfg.RolloutStore == "" {
		return false
	}
	slots, err := slotfile.Open(dir)
	if err != nil {
		return false
	}
	defer slots.Close()
	memory, err := slots.Load(ctx)
	return err == nil && !memory.Confirmed.IsZero()
}

// settingError marks an error in a database URL, which waiting cannot fix.
type settingError struct{ error }

func (e settingError) Unwrap() error { return e.error }

// misconfigured reports whether a failure to open the database at url needs an operator.
func misconfigured(url string, err error) bool {
	switch scheme(url) {
	case "postgres", "postgresql":
		return !errors.As(err, new(*sqlconn.ConnectError))
	case "dynamodb":
		return errors.As(err, new(settingError)) || errors.Is(err, dynamo.ErrTable)
	}
	return true
}

// pending is a database that is being opened in the background.
type pending[T interface{ Close() error }] struct {
	value  T // valid once opened is closed
	opened chan struct{}
	err    atomic.Pointer[error] // why it is not open yet
	stop   context.CancelFunc
	done   chan struct{}
}

// openEventually calls open until it succeeds. It waits up to startupWait for the first attempt,
// and fails only if that shows a configuration error.
func openEventually[T interface{ Close() error }](ctx context.Context, cfg BridgeConfig, url string, open func(context.Context) (T, error)) (*pending[T], error) {
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	p := &pending[T]{opened: make(chan struct{}), done: make(chan struct{}), stop: stop}
	p.err.Store(new(errors.New("the database has not responded yet")))
	failed := make(chan error, 1)
	go func() {
		defer close(p.done)
		var logged time.Time
		for {
			call, cancel := context.WithTimeout(ctx, openTimeout)
			value, err := open(call)
			cancel()
			if err == nil {
				p.value = value
				close(p.opened)
				return
			}
			p.err.Store(&err)
			if logged.IsZero() {
				failed <- err
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(cmp.Or(cfg.Poll, source.DefaultPoll)):
			}
			if time.Since(logged) >= time.Minute {
				logged = time.Now()
				cmp.Or(cfg.Logger, slog.Default()).Warn("cannot open a database; using the confirmed document and retrying", "error", err)
			}
		}
	}()
	select {
	case err := <-failed:
		if misconfigured(url, err) {
			return nil, errors.Join(err, p.Close())
		}
	case <-p.opened:
	case <-time.After(startupWait):
	}
	return p, nil
}

// do calls f with the database, or returns at once why it is not open.
func (p *pending[T]) do(f func(T) error) error {
	select {
	case <-p.opened:
		return f(p.value)
	default:
		return *p.err.Load()
	}
}

// query is like pending.do for a call that has a result.
func query[T interface{ Close() error }, R any](p *pending[T], f func(T) (R, error)) (result R, err error) {
	err = p.do(func(db T) (err error) {
		result, err = f(db)
		return err
	})
	return result, err
}

// Close stops the attempts, and closes the database if it was opened.
func (p *pending[T]) Close() error {
	p.stop()
	<-p.done
	select {
	case <-p.opened:
		return p.value.Close()
	default:
		return nil
	}
}

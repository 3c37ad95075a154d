package certfile

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/idle"
)

// watchInterval separates the reads of a watched pair. Comparing the content detects every kind of
// replacement, including that of a symbolic link to the directory.
const watchInterval = 2 * time.Second

// Watcher holds the last valid pair in a certificate file and a key file.
type Watcher struct {
	certPath, keyPath string
	log               *slog.Logger
	pair              *Pair
	current           atomic.Pointer[tls.Certificate]
}

// NewWatcher loads the pair. Call Run to follow changes.
func NewWatcher(certPath, keyPath string, log *slog.Logger) (*Watcher, error) {
	pair, err := LoadPair(certPath, keyPath, MaxBytes)
	if err != nil {
		return nil, err
	}
	w := &Watcher{certPath: certPath, keyPath: keyPath, log: log, pair: pair}
	w.current.Store(new(pair.TLS()))
	return w, nil
}

// Certificate returns the current pair. It is safe for concurrent use.
func (w *Watcher) Certificate() *tls.Certificate { return w.current.Load() }

// Run reloads the files until ctx is done. It logs each failure once.
func (w *Watcher) Run(ctx context.Context) {
	for _, path := range []string{w.certPath, w.keyPath} {
		if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
			return // a pipe can be read only once
		}
	}
	var logged string
	for idle.Sleep(ctx, watchInterval) {
		if err := w.reload(); err == nil {
			logged = ""
		} else if err.Error() != logged {
			logged = err.Error()
			w.log.Warn("cannot reload the certificate; still serving the previous one", "error", err)
		}
	}
}

func (w *Watcher) reload() error {
	pair, err := LoadPair(w.certPath, w.keyPath, MaxBytes)
	switch {
	case err != nil:
		return err
	case slices.EqualFunc(pair.Chain, w.pair.Chain, (*x509.Certificate).Equal):
		return nil
	case pair.Damage != nil:
		return fmt.Errorf("%s: %w", w.certPath, pair.Damage)
	}
	leaf := pair.Chain[0]
	if now := time.Now(); now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return fmt.Errorf("%s is valid only from %s to %s", w.certPath, leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339))
	}
	w.pair = pair
	w.current.Store(new(pair.TLS()))
	w.log.Info("reloaded the certificate", "file", w.certPath, "not_after", leaf.NotAfter)
	return nil
}

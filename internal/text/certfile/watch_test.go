package certfile_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
)

type lineCounter struct{ atomic.Int32 }

func (c *lineCounter) Write(p []byte) (int, error) {
	c.Add(1)
	return len(p), nil
}

func TestWatcherFollowsValidPairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		// Kubernetes replaces a symbolic link to a directory with both files.
		link := filepath.Join(t.TempDir(), "data")
		mount := func(p *testcert.Pair) (certFile, keyFile string) {
			dir := t.TempDir()
			certFile, keyFile = p.Write(dir, "api")
			check(os.Symlink(dir, link+".new"))
			check(os.Rename(link+".new", link))
			return filepath.Join(link, filepath.Base(certFile)), filepath.Join(link, filepath.Base(keyFile))
		}
		var warnings lineCounter
		cert, key := mount(testcert.SelfSigned("first.test"))
		w, err := certfile.NewWatcher(cert, key, slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn})))
		check(err)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go w.Run(ctx)
		expect := func(after, name string, logged int32) {
			t.Helper()
			time.Sleep(11 * time.Second)
			synctest.Wait()
			if got := w.Certificate().Leaf.DNSNames[0]; got != name || warnings.Load() != logged {
				t.Fatalf("after %s: serves %s with %d warnings, want %s with %d", after, got, warnings.Load(), name, logged)
			}
		}
		mount(testcert.SelfSigned("second.test"))
		expect("a new link", "second.test", 0)

		newCert, newKey := testcert.SelfSigned("third.test").Write(t.TempDir(), "api")
		text, err := os.ReadFile(newCert)
		check(err)
		check(os.WriteFile(cert, text, 0o600))
		expect("a certificate without its key", "second.test", 1)
		check(os.WriteFile(cert, append(text, text[:len(text)/2]...), 0o600))
		check(os.Rename(newKey, key))
		expect("half a chain", "second.test", 2)
		check(os.WriteFile(cert, text, 0o600))
		expect("the whole pair", "third.test", 2)

		expired := testcert.Server("expired.test")
		expired.NotAfter = time.Now().Add(-time.Second)
		mount(testcert.New(expired, nil))
		expect("an expired certificate", "third.test", 3)
		check(os.Remove(link))
		expect("a removal", "third.test", 4)
	})
}

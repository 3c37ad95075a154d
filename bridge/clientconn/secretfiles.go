package clientconn

import (
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// This file follows a session's credentials and certificates as their files change.

// maxAge is how long Recent reuses the files' content.
const maxAge = time.Second

// Secrets is the immutable content of a session's files.
type Secrets struct {
	Credentials session.Credentials
	TLS         *tls.Config
}

// SecretFiles reads one session's secret files. It is safe for concurrent use.
type SecretFiles struct {
	cfg session.Config

	mu      sync.Mutex
	current *Secrets
	digest  [sha256.Size]byte // of the files when they were last parsed, successfully or not
	readAt  time.Time
}

// OpenSecrets reads the session's files, and fails unless all are valid.
func OpenSecrets(cfg session.Config) (*SecretFiles, error) {
	f := &SecretFiles{cfg: cfg, readAt: time.Now()}
	f.digest = f.hash()
	var err error
	if f.current, err = f.parse(); err != nil {
		return nil, fmt.Errorf("session %s: %w", cfg.Session.ID, err)
	}
	return f, nil
}

// Read returns the files' content, which is the same pointer until they change. While they are
// invalid, as between the writes of a certificate and its key, it returns the last valid content.
func (f *SecretFiles) Read() *Secrets { return f.read(0) }

// Recent is like Read, but cheap enough to call for every message.
func (f *SecretFiles) Recent() *Secrets { return f.read(maxAge) }

func (f *SecretFiles) read(reuse time.Duration) *Secrets {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.readAt) < reuse {
		return f.current
	}
	f.readAt = time.Now()
	digest := f.hash()
	if digest == f.digest {
		return f.current
	}
	f.digest = digest
	next, err := f.parse()
	if err != nil {
		f.cfg.Log.Warn("cannot load changed credentials or certificates; using the previous ones", "session", f.cfg.Session.ID, "error", err)
		return f.current
	}
	f.cfg.Log.Info("loaded changed credentials or certificates", "session", f.cfg.Session.ID)
	f.current = next
	return next
}

func (f *SecretFiles) parse() (*Secrets, error) {
	credentials, err := f.cfg.Secrets.Credentials(f.cfg.Session)
	config, tlsErr := f.cfg.Secrets.TLS(f.cfg.Session)
	return &Secrets{credentials, config}, errors.Join(err, tlsErr)
}

// hash covers the content of every file. An unreadable one counts as empty, and parse reports it.
func (f *SecretFiles) hash() [sha256.Size]byte {
	s := f.cfg.Session
	var all []byte
	for _, name := range []document.File{s.Credentials, s.TLS.CA, s.TLS.Certificate, s.TLS.Key} {
		if name != "" {
			data, _ := textfile.ReadRawFile(f.cfg.Secrets.Path(name), session.MaxSecretBytes)
			all = append(append(all, data...), 0)
		}
	}
	return sha256.Sum256(all)
}

package issuer

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/reachcheck"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// The API's certificate is ordered like any other, but involves neither a snapshot nor a node. Control
// planes serve its challenge, and only they can decrypt its key.

const (
	// apiWorkspace owns the API's host. It is not a UUID, so no tenant has it.
	apiWorkspace = "api"
	// apiPollInterval is how long a control plane may serve a certificate after its renewal.
	apiPollInterval = time.Second
	apiReadTimeout  = 3 * time.Second
	// apiWorkFactor is low because the passphrase is a random key.
	apiWorkFactor = 4
)

// APICertificate follows the stored certificate and challenge of Config.APIHost.
type APICertificate struct {
	cfg       *Config
	key       certstate.Key
	target    certstate.Target
	recipient *age.ScryptRecipient
	identity  *age.ScryptIdentity
	current   atomic.Pointer[tls.Certificate]
	orders    atomic.Bool

	reads  atomic.Uint64 // started so far
	mu     sync.Mutex
	stored certstate.Inline
}

func newAPICertificate(cfg *Config) (*APICertificate, error) {
	secret, err := hkdf.Key(sha256.New, []byte(cfg.AccountSecret), nil, "guardyn-api-certificate-v1", 40)
	if err != nil {
		return nil, err
	}
	passphrase, id := hex.EncodeToString(secret[:32]), hex.EncodeToString(secret[32:])
	c := &APICertificate{
		cfg: cfg, key: certstate.Key{Zone: managed.NoZone, Name: cfg.APIHost},
		target: certstate.Target{Directory: cfg.Directory, Recipient: "api:" + id},
	}
	if c.recipient, err = age.NewScryptRecipient(passphrase); err != nil {
		return nil, err
	}
	if c.identity, err = age.NewScryptIdentity(passphrase); err != nil {
		return nil, err
	}
	c.recipient.SetWorkFactor(apiWorkFactor)
	c.identity.SetMaxWorkFactor(apiWorkFactor)
	return c, nil
}

// API returns the API's certificate, or nil without Config.APIHost.
func (i *Issuer) API() *APICertificate { return i.api }

func (i *Issuer) isAPI(k certstate.Key) bool { return i.api != nil && k == i.api.key }

// targetOf returns what a host's certificates are issued with, and the recipient of their keys.
func (i *Issuer) targetOf(k certstate.Key) (certstate.Target, age.Recipient) {
	if i.isAPI(k) {
		return i.api.target, i.api.recipient
	}
	return i.cfg.Target, i.recipient
}

// declared returns the published hosts and that of the API.
func (i *Issuer) declared(ctx context.Context) ([]certstate.Declaration, error) {
	declared, err := i.cfg.Fleet.Declared(ctx)
	if err != nil || i.api == nil || !i.api.orders.Load() {
		return declared, err
	}
	return append(slices.Clip(declared), certstate.Declaration{Key: i.api.key, Workspace: apiWorkspace, Challenge: zone.ChallengeHTTP}), nil
}

// storeInline puts the values of records into the host's state.
func storeInline(h *certstate.Host, records []seal.ManagedRecord) {
	for _, r := range records {
		if r.Kind == managed.KindChallenge {
			h.Inline.KeyAuthorization = r.Value[managed.FieldKeyAuthorization]
		} else {
			h.Inline.Chain, h.Inline.SealedKey = r.Value[managed.FieldChain], r.Value[managed.FieldSealedKey]
		}
	}
}

// Certificate returns the newest certificate that could be loaded, or nil.
func (c *APICertificate) Certificate() *tls.Certificate { return c.current.Load() }

// StartOrders lets the issuer order the certificate. Call it once HTTPChallenge is being served, because
// the CA limits failed validations.
func (c *APICertificate) StartOrders() { c.orders.Store(true) }

// Run follows the stored certificate until ctx is done.
func (c *APICertificate) Run(ctx context.Context) {
	reads := c.cfg.Database.NewReader()
	for reads.Next(ctx, apiPollInterval) {
		if _, err := c.Load(ctx); err != nil {
			reads.Again() // the issuer and the readiness check report database failures
		}
	}
}

// Load reads the stored state, and starts to serve its certificate. Concurrent callers share a query.
func (c *APICertificate) Load(ctx context.Context) (certstate.Inline, error) {
	arrived := c.reads.Load()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reads.Load() != arrived {
		return c.stored, nil // that query began after this call
	}
	c.reads.Add(1)
	// Other callers wait for the result, so this one must not cancel the query.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), apiReadTimeout)
	defer cancel()
	hosts, err := c.cfg.Store.Hosts(ctx, apiWorkspace)
	i := slices.IndexFunc(hosts, func(h certstate.Host) bool { return h.Key == c.key })
	if err != nil || i < 0 {
		return c.stored, err
	}
	previous := c.stored.Chain
	if c.stored = hosts[i].Inline; c.stored.Chain != previous {
		if err := c.install(c.stored); err != nil {
			c.cfg.Logger.Warn("cannot load the API's certificate; all control planes need the same signing key "+
				"or GUARDYN_ACME_ACCOUNT_SECRET", "host", c.key.Name, "error", err)
		}
	}
	return c.stored, nil
}

func (c *APICertificate) install(s certstate.Inline) error {
	r, err := age.Decrypt(armor.NewReader(strings.NewReader(s.SealedKey)), c.identity)
	if err != nil {
		return fmt.Errorf("decrypt the key: %w", err)
	}
	key, err := io.ReadAll(r)
	if err != nil {
		return fmt.Errorf("decrypt the key: %w", err)
	}
	defer clear(key)
	pair, err := tls.X509KeyPair([]byte(s.Chain), key)
	if err == nil {
		c.current.Store(&pair)
	}
	return err
}

// HTTPChallenge returns the response to an HTTP-01 request or a check of the API's host, or "" for
// any other request.
func (c *APICertificate) HTTPChallenge(ctx context.Context, host, path string) string {
	token, ok := strings.CutPrefix(path, "/.well-known/acme-challenge/")
	switch {
	case !ok || host != c.key.Name:
		return ""
	case token == reachcheck.Token:
		return reachcheck.Response(string(c.key.Zone), host)
	}
	// The issuer does not wait for other control planes, so the last poll may be too old.
	stored, _ := c.Load(ctx)
	if want, _, _ := strings.Cut(stored.KeyAuthorization, "."); token != want {
		return ""
	}
	return stored.KeyAuthorization
}

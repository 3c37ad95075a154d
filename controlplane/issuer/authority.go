package issuer

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

const (
	requestTimeout = 30 * time.Second
	// maxResponse limits a response from the CA, in bytes.
	maxResponse = 1 << 20
	// maxRetryAfter limits the effect of a mistaken Retry-After header.
	maxRetryAfter = 7 * 24 * time.Hour
)

// authority is the client for the CA and the fleet's account there.
type authority struct {
	*acme.Client
	cfg *Config
	key *ecdsa.PrivateKey

	mu         sync.Mutex
	registered acme.Account
}

func newAuthority(cfg *Config) (*authority, error) {
	scalar, err := hkdf.Key(sha256.New, []byte(cfg.AccountSecret), nil, "guardyn-acme-account-v1\n"+cfg.Directory, 32)
	if err != nil {
		return nil, err
	}
	scalar[0] &= 0x7f // below the order of the curve
	ca := &authority{cfg: cfg}
	ca.Client = &acme.Client{
		Directory: cfg.Directory, UserAgent: "guardyn", HTTPClient: &http.Client{Transport: ca, Timeout: requestTimeout},
	}
	ca.key, err = ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar)
	return ca, err
}

// account returns the account, and registers it if necessary. It looks the key up first, because
// some CAs accept an external account binding only once.
func (ca *authority) account(ctx context.Context) (acme.Account, error) {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	if ca.registered.Location != "" {
		return ca.registered, nil
	}
	var contact []string
	if ca.cfg.Email != "" {
		contact = []string{"mailto:" + ca.cfg.Email}
	}
	account, err := ca.GetAccount(ctx, acme.Account{PrivateKey: ca.key})
	switch problem := problemType(err); {
	case problem == acme.ProblemTypeAccountDoesNotExist, problem == acme.ProblemTypeExternalAccountRequired:
		account, err = ca.register(ctx, contact)
	case err == nil && contact != nil && !slices.Equal(account.Contact, contact):
		if _, err := ca.UpdateAccount(ctx, acme.Account{PrivateKey: ca.key, Location: account.Location, Contact: contact}); err != nil {
			ca.cfg.Logger.Warn("could not update the ACME account's email address", "error", err)
		}
	}
	if err != nil {
		return account, fmt.Errorf("%w: %w", errAccount, err)
	}
	ca.registered = account
	ca.cfg.Logger.Info("using ACME account", "url", account.Location)
	return account, nil
}

func (ca *authority) register(ctx context.Context, contact []string) (acme.Account, error) {
	account := acme.Account{PrivateKey: ca.key, Contact: contact, TermsOfServiceAgreed: true}
	if ca.cfg.EABKeyID != "" {
		if err := account.SetExternalAccountBinding(ctx, ca.Client, acme.EAB{KeyID: ca.cfg.EABKeyID, MACKey: ca.cfg.EABKey}); err != nil {
			return account, err
		}
	}
	return ca.NewAccount(ctx, account)
}

func (ca *authority) forgetAccount() {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	ca.registered = acme.Account{}
}

// lastResponse has the details of an attempt's last response that acmez does not return.
type lastResponse struct {
	status     int
	retryAfter time.Time
}

type lastResponseKey struct{}

// RoundTrip records each response in the attempt's lastResponse. It also blocks the quick retries
// that acmez would make in spite of a Retry-After header.
func (ca *authority) RoundTrip(r *http.Request) (*http.Response, error) {
	last := r.Context().Value(lastResponseKey{}).(*lastResponse)
	if last.status >= http.StatusTooManyRequests && ca.cfg.Now().Before(last.retryAfter) {
		return nil, fmt.Errorf("the CA returned status %d with Retry-After", last.status)
	}
	*last = lastResponse{}
	resp, err := ca.cfg.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	*last = lastResponse{resp.StatusCode, parseRetryAfter(resp.Header.Get("Retry-After"), ca.cfg.Now())}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponse)
	return resp, nil
}

// parseRetryAfter parses seconds or a date (RFC 9110 §10.2.3). It returns zero for anything else.
func parseRetryAfter(value string, now time.Time) time.Time {
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return now.Add(min(time.Duration(seconds)*time.Second, maxRetryAfter))
	}
	if at, err := http.ParseTime(value); err == nil {
		return now.Add(min(at.Sub(now), maxRetryAfter))
	}
	return time.Time{}
}

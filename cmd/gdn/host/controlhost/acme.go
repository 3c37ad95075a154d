package controlhost

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/mail"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/issuer"
	"github.com/guardyn-edge/guardyn/edge/alias"
	"github.com/guardyn-edge/guardyn/internal/syntax/caa"
	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// DefaultACMEDirectory is the production directory of Let's Encrypt.
const DefaultACMEDirectory = "https://acme-v02.api.letsencrypt.org/directory"

const minAccountSecret = 32

// ACMEConfig configures automatic certificates. The zero value disables them.
type ACMEConfig struct {
	// Email (GUARDYN_ACME_EMAIL) is the account's contact address.
	Email string
	// Directory (GUARDYN_ACME_DIRECTORY) is the CA's directory URL, or DefaultACMEDirectory if empty.
	Directory string
	// CAFile (GUARDYN_ACME_CA_FILE) has PEM roots that replace the system's for requests to the CA.
	CAFile string
	// EABKeyID and EABKey (GUARDYN_ACME_EAB_KEY_ID, GUARDYN_ACME_EAB_KEY) bind an external account.
	EABKeyID, EABKey string
	// Profile (GUARDYN_ACME_PROFILE) selects one of the CA's certificate profiles.
	Profile string
	// AccountSecret (GUARDYN_ACME_ACCOUNT_SECRET) determines the account key. The default is the
	// signing key in hex.
	AccountSecret string
	// Resolvers (GUARDYN_ACME_RESOLVERS) lists the resolvers that check whether failing names reach a
	// node, separated by commas. If it is empty, the system's resolver is used.
	Resolvers string
}

// Enabled reports whether the operator has enabled ACME, and so accepted the CA's terms of service.
func (c ACMEConfig) Enabled() bool { return c.Email != "" || c.Directory != "" }

// WithDefaults fills in defaults and validates c. Private keys will be encrypted to recipient.
func (c ACMEConfig) WithDefaults(recipient string) (ACMEConfig, error) {
	if c == (ACMEConfig{}) {
		return c, nil
	}
	if !c.Enabled() {
		return c, errors.New("ACME options are set, but ACME is not enabled; set GUARDYN_ACME_EMAIL or GUARDYN_ACME_DIRECTORY")
	}
	var errs []error
	require := func(ok bool, message string) {
		if !ok {
			errs = append(errs, errors.New(message))
		}
	}
	require(recipient != "", "ACME needs GUARDYN_SECRET_RECIPIENT to encrypt private keys; generate one with gdn keys identity")
	c.Directory = cmp.Or(c.Directory, DefaultACMEDirectory)
	u, err := url.Parse(c.Directory)
	require(err == nil && u.Scheme == "https" && u.Host != "" && u.User == nil, "GUARDYN_ACME_DIRECTORY must be an https URL without credentials")
	address, err := mail.ParseAddress(c.Email)
	require(c.Email == "" || err == nil && address.Address == c.Email, "GUARDYN_ACME_EMAIL must be one address, such as ops@example.com")
	require((c.EABKeyID == "") == (c.EABKey == ""), "GUARDYN_ACME_EAB_KEY_ID and GUARDYN_ACME_EAB_KEY must be set together")
	c.EABKey = strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(strings.TrimSpace(c.EABKey))
	_, err = base64.RawURLEncoding.DecodeString(c.EABKey)
	require(err == nil, "GUARDYN_ACME_EAB_KEY must be in base64 or base64url")
	require(c.AccountSecret == "" || len(c.AccountSecret) >= minAccountSecret,
		"GUARDYN_ACME_ACCOUNT_SECRET must have at least 32 characters; generate one with openssl rand -hex 32")
	_, err = c.resolvers()
	return c, errors.Join(append(errs, err)...)
}

// HasExampleContact reports whether the address is copied from an example, and the CA rejects that.
func (c ACMEConfig) HasExampleContact() bool {
	_, domain, _ := strings.Cut(strings.ToLower(c.Email), "@")
	return caa.Issuer(c.Directory) == "letsencrypt.org" && slices.Contains([]string{"example.com", "example.net", "example.org"}, domain)
}

func (c ACMEConfig) resolvers() ([]netip.AddrPort, error) {
	servers, err := alias.ParseServers(strings.Fields(strings.ReplaceAll(c.Resolvers, ",", " ")))
	if err != nil {
		return nil, fmt.Errorf("GUARDYN_ACME_RESOLVERS (default GUARDYN_ALIAS_RESOLVERS): %w", err)
	}
	return servers, nil
}

// acmeCheck returns the value of api.Options.CheckACME.
func (c *Control) acmeCheck() func(context.Context) *client.ACMEAccount {
	if c.issuer == nil {
		return nil
	}
	return func(ctx context.Context) *client.ACMEAccount {
		url, failure := c.issuer.LookUpAccount(ctx)
		return &client.ACMEAccount{Directory: c.cfg.ACME.Directory, URL: url, Error: failure}
	}
}

// newIssuer returns the certificate issuer, or nil if ACME is disabled.
func (c *Control) newIssuer() (*issuer.Issuer, error) {
	acme := c.cfg.ACME
	if !acme.Enabled() {
		return nil, nil
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if c.cfg.Network != nil {
		transport.Proxy, transport.DialContext = nil, c.cfg.Network.DialContext
	}
	if acme.CAFile != "" {
		text, err := textfile.ReadRawFile(acme.CAFile, certfile.MaxBytes)
		if err != nil {
			return nil, fmt.Errorf("GUARDYN_ACME_CA_FILE: %w", err)
		}
		roots, err := certfile.Pool(text)
		if err != nil {
			return nil, fmt.Errorf("GUARDYN_ACME_CA_FILE: %s: %w", acme.CAFile, err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	resolvers, err := acme.resolvers()
	if err != nil {
		return nil, err
	}
	now := c.cfg.Now
	if now == nil {
		now = time.Now
	}
	if acme.HasExampleContact() {
		c.cfg.Logger.Warn("Let's Encrypt rejects example addresses, so the ACME account gets no contact; set GUARDYN_ACME_EMAIL to your own", "email", acme.Email)
		acme.Email = ""
	}
	return issuer.New(issuer.Config{
		Target:  certstate.Target{Directory: acme.Directory, Recipient: c.cfg.SecretRecipient},
		APIHost: c.cfg.APIHost, Email: acme.Email, Profile: acme.Profile, EABKeyID: acme.EABKeyID, EABKey: acme.EABKey,
		AccountSecret: cmp.Or(acme.AccountSecret, c.cfg.SigningKey.SecretHex()), Transport: transport,
		Resolver: issuer.NewResolver(resolvers), CheckTransport: issuer.NewCheckTransport(),
		Store: c.db.Certificates(), Fleet: c.plane.Fleet().Certificates, Lease: c.cfg.Lease, Logger: c.cfg.Logger, Now: now,
		Database:    c.sharing,
		NameServers: c.plane.Authority().Challenges, OnCAAIdentities: c.plane.Fleet().Certificates.SetCAAIdentities,
	})
}

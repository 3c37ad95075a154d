package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/sys/sqlconn"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
)

// identity is the age key pair that protects the TLS benchmark's private key.
type identity struct {
	Recipient string `json:"recipient"`
	Identity  string `json:"identity"`
}

// makeIdentity generates an age identity.
func (b *bench) makeIdentity() (*identity, error) {
	out, err := b.command(nil, "keys", "identity", "--json")
	if err != nil {
		return nil, err
	}
	id := new(identity)
	if err := json.Unmarshal([]byte(out), id); err != nil || id.Identity == "" || id.Recipient == "" {
		return nil, fmt.Errorf("keys identity printed no identity: %v", err)
	}
	return id, nil
}

// writeCertificate writes a self-signed P-256 certificate. The benchmark clients do not verify it.
func (b *bench) writeCertificate() error {
	pair := testcert.SelfSigned(slices.Concat(restingHosts, []string{cachedHost, largeHost})...)
	return cmp.Or(
		os.WriteFile(b.certFile(), pair.CertPEM, 0o600),
		os.WriteFile(b.keyFile(), pair.KeyPEM, 0o600),
		os.WriteFile(b.pemFile(), slices.Concat(pair.CertPEM, pair.KeyPEM), 0o600),
	)
}

// liftCeiling raises the workspace plan's rate quota, because the default of 10,000 requests/s
// would cause 429 responses. No gdn command sets quotas, so it edits the database before the
// control plane starts.
func liftCeiling(path string) error {
	ctx := context.Background()
	writer, reader, err := sqlconn.SQLite(ctx, path, nil)
	if err != nil {
		return err
	}
	_, err = writer.ExecContext(ctx, `UPDATE plan SET ceilings = '{"request_rate":100000000}'`)
	return cmp.Or(err, reader.Close(), writer.Close())
}

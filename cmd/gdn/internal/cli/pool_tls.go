package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
	"github.com/guardyn-edge/guardyn/zone"
)

// poolTLSFlags holds the flags of gdn pool tls.
type poolTLSFlags struct {
	ca, cert, key, recipient string
	noCA, noCert             bool
}

func (a *app) poolTLSCommand() *cobra.Command {
	var f poolTLSFlags
	var publishing changeFlags
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "tls ZONE NAME [--ca FILE] [--cert FILE --key FILE]",
		Short: "Set the CA and the client certificate for a pool's https origins",
		Long: `Set the CA that nodes trust for a pool's https origins, and the client certificate that they present.
Options that you omit keep their values.

The private key is encrypted on this machine, as with gdn tls add, and cannot be read back.`,
		Example: "  gdn pool tls example.com web --ca ca.pem --cert client.pem --key client.key --now",
		Args:    args(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case f == poolTLSFlags{recipient: f.recipient}:
				return usagef(cmd, "use --ca, --cert with --key, --no-ca or --no-cert")
			case (f.cert == "") != (f.key == ""):
				return usagef(cmd, "--cert and --key must be used together")
			case f.noCA && f.ca != "", f.noCert && f.cert != "":
				return usagef(cmd, "cannot both set and remove an option")
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			if a.now {
				edit, err := f.editOf(cmd.Context(), c, args[1])
				if err != nil {
					return err
				}
				return a.publishNow(cmd.Context(), c, client.Edit{Zone: args[0], PoolTLS: edit}, publishing)
			}
			pool, revision, err := c.Pool(cmd.Context(), args[0], args[1])
			if err != nil {
				return err
			}
			if err := f.apply(cmd.Context(), c, &pool.TLS); err != nil {
				return err
			}
			saved, _, err := c.PutPool(cmd.Context(), args[0], args[1], *pool, api.WriteOptions{IfRevision: revision})
			if err != nil {
				return err
			}
			if a.json {
				return a.printJSON(saved)
			}
			roots := "the system roots"
			if saved.TLS.CA != "" {
				roots = "its own CA"
			}
			a.printf("%s: pool %s trusts %s and presents %s; %s\n", args[0], args[1], roots, certificateEnd(saved.TLS.KeyPair()), nextApply)
			return nil
		},
	})
	cmd.Flags().StringVar(&f.ca, "ca", "", "PEM `FILE` with the certificates to trust instead of the system roots")
	cmd.Flags().StringVar(&f.cert, "cert", "", "PEM `FILE` with the client certificate chain")
	cmd.Flags().StringVar(&f.key, "key", "", "PEM `FILE` with the client certificate's private key")
	cmd.Flags().StringVar(&f.recipient, "recipient", "", "encrypt the private key for the age recipient `AGE1…` instead of the control plane's")
	cmd.Flags().BoolVar(&f.noCA, "no-ca", false, "trust the system roots again")
	cmd.Flags().BoolVar(&f.noCert, "no-cert", false, "remove the client certificate and its key")
	publishing.addNow(a, cmd)
	return cmd
}

// editOf reads the files, and returns an edit of only the given options.
func (f *poolTLSFlags) editOf(ctx context.Context, c *api.Client, pool string) (*client.PoolTLSEdit, error) {
	var given zone.OriginTLS
	if err := f.apply(ctx, c, &given); err != nil {
		return nil, err
	}
	edit := &client.PoolTLSEdit{Pool: pool, SealedKey: given.SealedKey}
	if f.noCA || f.ca != "" {
		edit.CA = &given.CA
	}
	if f.noCert || f.cert != "" {
		edit.Certificate = &given.Certificate
	}
	return edit, nil
}

// apply reads the files and changes t.
func (f *poolTLSFlags) apply(ctx context.Context, c *api.Client, t *zone.OriginTLS) (err error) {
	if f.noCA {
		t.CA = ""
	}
	if f.noCert {
		t.Certificate = ""
	}
	if f.ca != "" {
		if t.CA, err = readCA(f.ca); err != nil {
			return err
		}
	}
	if f.cert == "" {
		return nil
	}
	pair, _, plain, err := readPair("", f.cert, f.key, time.Now())
	if err != nil {
		return err
	}
	defer clear(plain)
	recipient, err := chooseRecipient(ctx, c, f.recipient)
	if err != nil {
		return err
	}
	t.Certificate = pair.Certificate
	t.SealedKey, err = sealKey(plain, recipient)
	return err
}

// readCA returns only the certificates of a file, so that a private key in it is never sent.
func readCA(path string) (string, error) {
	data, err := textfile.ReadRawFile(path, maxPEMFile)
	if err != nil {
		return "", err
	}
	certs, err := certfile.Certificates(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return string(certfile.Encode(certs)), nil
}

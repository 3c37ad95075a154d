package zonecmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/zone"
)

// poolTLSFlags holds the flags of gdn pool tls.
type poolTLSFlags struct {
	ca, cert, key, recipient string
	noCA, noCert             bool
}

func (a *Commands) poolTLSCommand() *cobra.Command {
	var f poolTLSFlags
	var publishing publishcmd.ChangeFlags
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "tls ZONE NAME [--ca FILE] [--cert FILE --key FILE]",
		Short: "Set the CA and the client certificate for a pool's https origins",
		Long: `Set the CA that nodes trust for a pool's https origins, and the client certificate that they present.
Options that you omit keep their values.

The private key is encrypted on this machine, as with gdn tls add, and cannot be read back.`,
		Example: "  gdn pool tls example.com web --ca ca.pem --cert client.pem --key client.key --now",
		Args:    cmdutil.Args(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case f == poolTLSFlags{recipient: f.recipient}:
				return cmdutil.Usagef(cmd, "use --ca, --cert with --key, --no-ca or --no-cert")
			case (f.cert == "") != (f.key == ""):
				return cmdutil.Usagef(cmd, "--cert and --key must be used together")
			case f.noCA && f.ca != "", f.noCert && f.cert != "":
				return cmdutil.Usagef(cmd, "cannot both set and remove an option")
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			if a.Now {
				edit, err := f.editOf(cmd.Context(), c, args[1])
				if err != nil {
					return err
				}
				return a.PublishNow(cmd.Context(), c, client.Edit{Zone: args[0], PoolTLS: edit}, publishing)
			}
			pool, revision, err := c.Pool(cmd.Context(), args[0], args[1])
			if err != nil {
				return err
			}
			if err := f.apply(cmd.Context(), c, &pool.TLS); err != nil {
				return err
			}
			saved, _, err := c.PutPool(cmd.Context(), args[0], args[1], *pool, client.WriteOptions{IfRevision: revision})
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(saved)
			}
			roots := "the system roots"
			if saved.TLS.CA != "" {
				roots = "its own CA"
			}
			a.Printf("%s: pool %s trusts %s and presents %s; %s\n", args[0], args[1], roots, certificateEnd(saved.TLS.KeyPair()), a.NotLive(args[0]))
			return nil
		},
	})
	cmd.Flags().StringVar(&f.ca, "ca", "", "PEM `FILE` with the certificates to trust instead of the system roots")
	cmd.Flags().StringVar(&f.cert, "cert", "", "PEM `FILE` with the client certificate chain")
	cmd.Flags().StringVar(&f.key, "key", "", "PEM `FILE` with the client certificate's private key")
	cmd.Flags().StringVar(&f.recipient, "recipient", "", "encrypt the private key for the age recipient `AGE1…` instead of the control plane's")
	cmd.Flags().BoolVar(&f.noCA, "no-ca", false, "trust the system roots again")
	cmd.Flags().BoolVar(&f.noCert, "no-cert", false, "remove the client certificate and its key")
	publishing.AddNow(a.Publisher, cmd)
	return cmd
}

// editOf reads the files, and returns an edit of only the given options.
func (f *poolTLSFlags) editOf(ctx context.Context, c *client.Client, pool string) (*client.PoolTLSEdit, error) {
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
func (f *poolTLSFlags) apply(ctx context.Context, c *client.Client, t *zone.OriginTLS) (err error) {
	if f.noCA {
		t.CA = ""
	}
	if f.noCert {
		t.Certificate = ""
	}
	if f.ca != "" {
		if t.CA, err = cmdutil.ReadCA(f.ca); err != nil {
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

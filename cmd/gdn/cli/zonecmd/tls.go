package zonecmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/syntax/agekey"
	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
)

func (a *Commands) tlsAddCommand() *cobra.Command {
	var certFile, keyFile, recipient string
	var force bool
	var f recordPublishFlags
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "add ZONE HOST (--managed | --cert FILE --key FILE)",
		Short: "Add a managed certificate, or upload one with its locally encrypted private key",
		Long: `Encrypt a private key locally and upload it with its certificate. HOST is a name or a wildcard
(*.example.com). It is relative to the zone unless it ends in the zone's name.

The files may be PEM or DER, and the chain may be in any order. If one file has both the chain and
the key, pass it to both flags. The certificate must match the key, cover HOST and be currently
valid. These checks run before anything is sent.

The key is encrypted to the control plane's configured age recipient, or to --recipient. It never
leaves this machine unencrypted. Decrypting it requires the matching identity, which the nodes hold.

The edit is saved, and gdn apply --safe publishes it. With --now, the command publishes only this
certificate, and waits until the nodes serve it. Repeating that changes nothing. If the certificate has
the names of the served one and expires later, the change is a renewal, which outlasts the rollback of
other changes. An older certificate needs consent, and so does one that replaces an issued managed
certificate. Before the first issue, it renews a managed host's fallback, and --force ends the management.
See docs/guide/tls.md for certbot, lego and mkcert.

With --managed, nothing is uploaded. Once that is published, the control plane obtains a certificate
with ACME and keeps renewing it. A certificate that was uploaded earlier is served until then.` + tlsExitHelp,
		Args: cmdutil.Args(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			for flag, value := range map[string]string{"cert": certFile, "key": keyFile} {
				if value == "" {
					return cmdutil.Usagef(cmd, "--%s is required", flag)
				}
			}
			name := Absolute(args[0], args[1])
			host, leaf, plain, err := readPair(name, certFile, keyFile, time.Now())
			if err != nil {
				return err
			}
			defer clear(plain)
			c, err := a.Client()
			if err != nil {
				return err
			}
			if recipient, err = chooseRecipient(cmd.Context(), c, recipient); err != nil {
				return err
			}
			if host.SealedKey, err = sealKey(plain, recipient); err != nil {
				return err
			}
			saved, _, err := c.TLSHost(cmd.Context(), args[0], args[1])
			guardsManaged := err == nil && saved.Managed && !force
			hasFallback := guardsManaged && saved.Certificate != ""
			isFallback := hasFallback && sameCertificate(*saved, host)
			var isIssued bool
			if guardsManaged && f.publish && !isFallback {
				isIssued, err = hasIssuedCertificate(cmd.Context(), c, args[0], name)
				if err != nil {
					return err
				}
				// Until the first issue, nodes serve the fallback, and only an upload can renew it.
				isFallback = hasFallback && !isIssued
			}
			// A hook must not publish a colleague's draft that makes the host managed.
			if isFallback && (!f.publish || isPublished(cmd.Context(), c, args[0], args[1], *saved)) {
				host.Managed, host.Challenge = true, saved.Challenge
			}
			isSaved := err == nil && !force && sameUpload(*saved, host, recipient)
			if isSaved {
				host.SealedKey = saved.SealedKey // another encryption of it would count as an edit
			}
			// With --json, the result is always a change, which says if it had no effect.
			maySkip := f.publish && isSaved && !a.JSON
			isServed := maySkip && nodesServe(cmd.Context(), c, args[0], args[1], host)
			if f.publish && !isServed {
				hasManagedCertificate := hasFallback || isIssued
				u := upload{next: host, saved: saved, replacesManaged: hasManagedCertificate && !host.Managed}
				return a.publishUpload(cmd.Context(), c, args[0], args[1], u, f.ChangeFlags)
			}
			a.noteFallback(name, host)
			if isSaved {
				if a.JSON {
					return a.PrintJSON(saved)
				}
				a.Printf("%s: TLS host %s already has this certificate, valid until %s\n", args[0], name, leaf.NotAfter.UTC().Format(time.DateOnly))
				return nil
			}
			now, _, err := c.PutTLSHost(cmd.Context(), args[0], args[1], host, client.WriteOptions{})
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(now)
			}
			a.Printf("%s: saved TLS host %s; the certificate expires on %s and the private key is encrypted "+
				"for age recipient %s; %s\n",
				args[0], name, leaf.NotAfter.UTC().Format(time.DateOnly), recipient, a.NotLive(args[0]))
			return nil
		},
	})
	cmd.Flags().StringVar(&certFile, "cert", "", "PEM or DER `FILE` with the certificate chain")
	cmd.Flags().StringVar(&keyFile, "key", "", "PEM or DER `FILE` with the private key")
	cmd.Flags().BoolVar(&force, "force", false, "encrypt and upload the key even if the certificate and recipient are unchanged, or the host is managed")
	cmd.Flags().StringVar(&recipient, "recipient", "", "encrypt the private key for the age recipient `AGE1…` "+
		"instead of the one configured on the control plane")
	f.Wait = true
	f.addFlags(a, cmd)
	return a.withManagedFlags(cmd, &f)
}

// chooseRecipient validates recipient, or returns the control plane's if it is empty.
func chooseRecipient(ctx context.Context, c *client.Client, recipient string) (string, error) {
	if recipient != "" {
		if _, err := parseRecipient(recipient); err != nil {
			return "", err
		}
	}
	fleet, err := c.SecretRecipient(ctx)
	if err != nil {
		return "", err
	}
	if recipient = cmp.Or(recipient, fleet.Recipient); recipient == "" {
		return "", cmdutil.Hint(errors.New("the control plane has no age recipient (public key) for encrypting private keys"),
			"set GUARDYN_SECRET_RECIPIENT on the control plane (see gdn keys identity), or use --recipient")
	}
	return recipient, checkRecipient(recipient, fleet)
}

// checkRecipient rejects a recipient that is neither the control plane's nor held by all nodes. If
// neither is known, it accepts any recipient.
func checkRecipient(recipient string, known *client.SecretRecipient) error {
	switch {
	case recipient == known.Recipient,
		known.Fleet != nil && slices.Contains(known.Fleet.Recipients, recipient),
		known.Fleet == nil && known.Recipient == "":
		return nil
	}
	return cmdutil.Hint(fmt.Errorf("%s is not an age recipient (public key) of this fleet, so nodes could not decrypt the private key", recipient),
		"omit --recipient, or first add its identity to GUARDYN_SECRET_IDENTITIES on every node")
}

// readPair reads and validates a certificate and its key. It returns the unencrypted PEM key in
// plain. host is empty for a client certificate.
func readPair(host, certFile, keyFile string, now time.Time) (h zone.TLSHost, leaf *x509.Certificate, plain []byte, err error) {
	pair, err := certfile.LoadPair(certFile, keyFile, cmdutil.MaxPEMFile)
	if err != nil {
		return h, nil, nil, err
	}
	if pair.Damage != nil {
		return h, nil, nil, fmt.Errorf("%s: %w", certFile, pair.Damage)
	}
	// Encode the key and the chain again, so that nothing else in the files is uploaded.
	der, err := x509.MarshalPKCS8PrivateKey(pair.Key)
	if err != nil {
		return h, nil, nil, fmt.Errorf("%s: %w", keyFile, err)
	}
	defer clear(der)
	leaf, plain = pair.Chain[0], pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	var bad []error
	name := strings.TrimSuffix(strings.ToLower(host), ".")
	switch {
	case host == "" || leaf.VerifyHostname(name) == nil:
	case len(leaf.DNSNames) == 0:
		bad = append(bad, fmt.Errorf("%s: the certificate does not cover %s, because clients ignore its common name; "+
			"issue it with subjectAltName=DNS:%[2]s", certFile, host))
	default:
		bad = append(bad, fmt.Errorf("%s: the certificate does not cover %s; it covers %s", certFile, host, strings.Join(leaf.DNSNames, ", ")))
	}
	switch {
	case now.After(leaf.NotAfter):
		bad = append(bad, fmt.Errorf("%s: the certificate expired on %s; renew it first", certFile, leaf.NotAfter.UTC().Format(time.DateOnly)))
	case now.Before(leaf.NotBefore):
		bad = append(bad, fmt.Errorf("%s: the certificate is not valid until %s", certFile, leaf.NotBefore.UTC().Format(time.DateOnly)))
	}
	if err := errors.Join(bad...); err != nil {
		clear(plain)
		return h, nil, nil, err
	}
	return zone.TLSHost{Certificate: string(certfile.Encode(pair.Chain))}, leaf, plain, nil
}

func parseRecipient(recipient string) (age.Recipient, error) {
	to, err := agekey.ParseRecipient(recipient)
	if err != nil {
		return nil, cmdutil.Hint(fmt.Errorf("%s is not an age recipient", safetext.Terminal(recipient)), "a recipient starts with age1; generate one with gdn keys identity")
	}
	return to, nil
}

// sealKey encrypts plain to recipient and returns an ASCII-armoured age file.
func sealKey(plain []byte, recipient string) (string, error) {
	to, err := parseRecipient(recipient)
	if err != nil {
		return "", err
	}
	var out bytes.Buffer
	text := armor.NewWriter(&out)
	w, err := age.Encrypt(text, to, recipientLabel(recipient))
	if err != nil {
		return "", fmt.Errorf("encrypt the private key: %w", err)
	}
	if _, err := w.Write(plain); err != nil {
		return "", fmt.Errorf("encrypt the private key: %w", err)
	}
	if err := errors.Join(w.Close(), text.Close()); err != nil {
		return "", fmt.Errorf("encrypt the private key: %w", err)
	}
	return out.String(), nil
}

// certificateEnd describes the expiry date of a TLS host's certificate for listings.
func certificateEnd(h zone.TLSHost) string {
	if h.Managed {
		return "a managed certificate"
	}
	return uploadEnd(h)
}

// uploadEnd is like certificateEnd, but describes the fallback of a managed host.
func uploadEnd(h zone.TLSHost) string {
	block, _ := pem.Decode([]byte(h.Certificate))
	if block == nil {
		return "no certificate"
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return "an invalid certificate"
	}
	return "a certificate valid until " + leaf.NotAfter.UTC().Format(time.DateOnly)
}

package zonecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/zone"
)

// withManagedFlags adds --managed to the command that uploads a certificate.
func (a *Commands) withManagedFlags(add *cobra.Command, f *recordPublishFlags) *cobra.Command {
	var h zone.TLSHost
	add.Flags().BoolVar(&h.Managed, "managed", false, "obtain and renew the certificate automatically with ACME")
	add.Flags().StringVar(&h.Challenge, "challenge", "", "with --managed, the challenge `TYPE`: http-01 or dns-01 (default: dns-01 only for wildcards)")
	runUpload := add.RunE
	add.RunE = func(cmd *cobra.Command, args []string) error {
		if !h.Managed {
			if h.Challenge != "" {
				return cmdutil.Usagef(cmd, "--challenge requires --managed")
			}
			return runUpload(cmd, args)
		}
		for _, flag := range []string{"cert", "key", "recipient", "force"} {
			if cmd.Flags().Changed(flag) {
				return cmdutil.Usagef(cmd, "--%s cannot be used with --managed", flag)
			}
		}
		c, err := a.Client()
		if err != nil {
			return err
		}
		if f.publish {
			return a.publishTLSHost(cmd.Context(), c, args[0], args[1], upload{next: h}, f.ChangeFlags)
		}
		saved, _, err := c.PutTLSHost(cmd.Context(), args[0], args[1], h, client.WriteOptions{})
		if err == nil && a.JSON {
			return a.PrintJSON(saved)
		}
		return a.Confirm(err, "%s: saved managed TLS host %s; %s", args[0], Absolute(args[0], args[1]), a.NotLive(args[0]))
	}
	return add
}

func (a *Commands) tlsStatusCommand() *cobra.Command {
	var all bool
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "status [ZONE]",
		Short: "List published managed certificates with their state and last error",
		Args:  cmdutil.Args(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all && len(args) > 0 {
				return cmdutil.Usagef(cmd, "--all cannot be used with a zone")
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			certificates, err := listCertificates(cmd.Context(), c, strings.Join(args, ""), all)
			if err != nil {
				return err
			}
			if len(certificates) == 0 && !a.JSON {
				a.Notef("note: no managed certificate is published; gdn tls show ZONE lists the uploaded ones\n")
			}
			t := &cmdutil.Table{Head: []string{"HOST", "STATE", "EXPIRES", "RENEWAL", "DETAIL"}}
			for _, s := range certificates {
				t.Row(s.Host, s.State, cmdutil.Moment(s.NotAfter), cmdutil.Moment(s.RenewAt), strings.Join(publishcmd.CertificateProblems(s), "; "))
			}
			return a.PrintTable(t, certificates)
		},
	})
	cmd.Flags().BoolVar(&all, "all", false, "include every workspace (requires an operator token)")
	return cmd
}

func (a *Commands) tlsRenewCommand() *cobra.Command {
	var failing bool
	cmd := &cobra.Command{
		Use:   "renew {ZONE HOST | --failing [ZONE]}",
		Short: "Start a new order for a managed certificate",
		Long: `Start a new order for a managed certificate without waiting for its back-off. An unfinished order
is discarded. If the CA's Retry-After or the name's limit of five failed orders an hour prevents that,
the command fails and prints when an order can start. Operators can also renew a certificate that is
not due.`,
		Args: func(cmd *cobra.Command, given []string) error {
			if failing {
				return cmdutil.Args(0, 1)(cmd, given)
			}
			return cmdutil.Args(2, 2)(cmd, given)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			if failing {
				return a.renewFailing(cmd.Context(), c, strings.Join(args, ""))
			}
			_, err = c.RenewCertificate(cmd.Context(), args[0], args[1])
			return a.Confirm(err, "%s: requested a certificate for %s; follow it with gdn tls status", args[0], Absolute(args[0], args[1]))
		},
	}
	cmd.Flags().BoolVar(&failing, "failing", false, "renew every failing, expiring or expired host of the workspace or zone")
	return cmd
}

// renewFailing continues after a refusal, so that one host cannot hold back the others.
func (a *Commands) renewFailing(ctx context.Context, c *client.Client, zoneRef string) error {
	all, err := listCertificates(ctx, c, zoneRef, false)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(s client.Certificate) bool {
		return s.State != "failing" && s.State != "expiring" && s.State != "expired"
	})
	refused := 0
	for _, s := range all {
		_, err := c.RenewCertificate(ctx, s.ZoneID, s.Host+".")
		if _, responded := errors.AsType[*client.Error](err); responded {
			refused++
			a.Notef("%s: %v\n", s.Host, err)
		} else if err := a.Confirm(err, "%s: requested a certificate for %s", s.Zone, s.Host); err != nil {
			return err
		}
	}
	if refused > 0 {
		return fmt.Errorf("could not start an order for %d of %s", refused, cmdutil.Count(len(all), "failing host"))
	}
	if len(all) == 0 {
		a.Printf("no managed certificate is failing\n")
	}
	return nil
}

func listCertificates(ctx context.Context, c *client.Client, zoneRef string, all bool) ([]client.Certificate, error) {
	return cmdutil.Collect(ctx, 0, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Certificate], error) {
		if zoneRef == "" {
			return c.Certificates(ctx, all, o)
		}
		return c.ZoneCertificates(ctx, zoneRef, o)
	})
}

// managedNotes returns a function that describes the state of a zone's managed hosts. It queries the
// control plane only for a managed host, so it also works with releases that have none.
func managedNotes(ctx context.Context, c *client.Client, zoneRef string) func(string, zone.TLSHost) string {
	var certificates []client.Certificate
	var err error
	loaded := false
	return func(name string, h zone.TLSHost) string {
		if !h.Managed {
			return ""
		}
		if !loaded {
			certificates, err = listCertificates(ctx, c, zoneRef, false)
			loaded = true
		}
		if err != nil {
			return "cannot read the state: " + err.Error()
		}
		if len(certificates) > 0 {
			name = Absolute(certificates[0].Zone, name)
		}
		for _, s := range certificates {
			if s.Host == name {
				return publishcmd.DescribeCertificate(s)
			}
		}
		return "not published yet"
	}
}

package zonecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

func (a *Commands) DNSSECCommand() *cobra.Command {
	step := func(verb, short string, call func(*client.Client, context.Context, string) (*client.DNSSEC, error)) *cobra.Command {
		return a.JSONFlag(a.APICommand(verb+" ZONE", short, 1, func(ctx context.Context, c *client.Client, args []string) error {
			d, err := call(c, ctx, args[0])
			if err != nil {
				return err
			}
			return a.printDNSSEC(d)
		}))
	}
	var request client.EnableDNSSEC
	enable := step("enable", "Start signing a published zone", func(c *client.Client, ctx context.Context, zone string) (*client.DNSSEC, error) {
		return c.EnableDNSSEC(ctx, zone, request)
	})
	enable.Flags().StringArrayVar(&request.ProviderKeys, "provider-key", nil, "a DNSKEY `RECORD` of the provider that a signed zone moves from or to; repeat it for each")
	enable.Example = "  gdn dnssec enable example.com\n  gdn dnssec enable example.com --provider-key \"256 3 13 oJMR…\" --provider-key \"257 3 13 mdss…\""
	status := step("status", "Show a zone's keys, its DS record and the next step", (*client.Client).DNSSEC)
	status.Aliases = []string{"show"}
	return cmdutil.Group("dnssec", "Sign zones; changes take effect without an apply", enable, status,
		step("roll", "Replace a zone's signing key", (*client.Client).RollDNSSEC),
		step("disable", "Stop signing a zone once its DS record is gone", (*client.Client).DisableDNSSEC),
		step("remove-provider-keys", "Drop another provider's keys once no resolver needs them", (*client.Client).RemoveDNSSECProviderKeys),
		step("vouch", "Confirm that the name servers that cannot be checked have the keys (operators)", (*client.Client).VouchDNSSEC),
		a.resealCommand())
}

func (a *Commands) printDNSSEC(d *client.DNSSEC) error {
	if a.JSON {
		return a.PrintJSON(d)
	}
	field := func(name, value string) { a.Printf("%-14s%s\n", name, safetext.Terminal(value)) }
	field("zone", d.Zone)
	field("phase", d.Phase)
	for _, k := range d.Keys {
		role := "standby"
		if k.Active {
			role = "active"
		}
		field("key", fmt.Sprintf("%d (%s)", k.Tag, role))
		if k.DS == d.DS {
			field("DNSKEY", k.DNSKEY)
			field("DS", k.DS)
		}
	}
	if n := len(d.ProviderKeys); n > 0 {
		field("provider", plural.Count(n, "key"))
	}
	if d.Delegation != "" {
		field("delegation", strings.ReplaceAll(d.Delegation, "_", " "))
	}
	switch {
	case len(d.Keys) == 0:
	case d.ParentCheckedAt.IsZero():
		field("parent's DS", "not looked up yet")
	default:
		field("parent's DS", cmp.Or(strings.Join(d.ParentDS, ", "), "none")+" (at "+cmdutil.Moment(d.ParentCheckedAt)+")")
	}
	a.Printf("\n")
	if d.ParentError != "" {
		a.Printf("! cannot look up the parent's DS: %s\n", safetext.Terminal(d.ParentError))
	}
	if d.Mismatch && len(d.ProviderKeys) == 0 {
		a.Printf("! the parent's DS matches none of the zone's keys, so validating resolvers reject the nodes' answers; " +
			"correct or remove it, or use gdn dnssec enable --provider-key if the zone is moving here\n")
	}
	a.Printf("%s\n", safetext.Terminal(d.Next))
	return nil
}

func (a *Commands) resealCommand() *cobra.Command {
	var file string
	cmd := a.APICommand("reseal", "Encrypt all DNSSEC and TSIG keys again, to the control plane's current recipient (operators)", 0,
		func(ctx context.Context, c *client.Client, _ []string) error {
			if file = a.Setting(file, cmdutil.EnvIdentities, ""); file == "" {
				return cmdutil.Hint(errors.New("no identity to decrypt the keys with"), "give the file with the nodes' identities in --identities")
			}
			identities, err := edgehost.ParseIdentities(file)
			if err != nil {
				return fmt.Errorf("--identities: %w", err)
			}
			all, err := cmdutil.Collect(ctx, 0, c.DNSSecrets)
			keys := 0
			for _, z := range all {
				if err = errors.Join(err, reseal(ctx, c, identities, z, &keys)); ctx.Err() != nil {
					break
				}
			}
			a.Printf("encrypted %s again\n", plural.Count(keys, "key"))
			return err
		})
	cmd.Flags().StringVar(&file, "identities", "", "the `FILE` with the age identities that decrypt the keys now ($"+cmdutil.EnvIdentities+")")
	return cmd
}

func reseal(ctx context.Context, c *client.Client, identities edgehost.Identities, z client.DNSSecrets, keys *int) error {
	r := client.ResealDNS{Replacements: map[string]string{}}
	for _, sealed := range z.Sealed {
		secret, err := identities.Unseal(sealed)
		if err != nil {
			return fmt.Errorf("%s: none of the given identities decrypts its keys; add the previous identity", safetext.Terminal(z.Zone))
		}
		r.Replacements[sealed], err = sealKey(secret, z.Recipient)
		if clear(secret); err != nil {
			return err
		}
	}
	if len(z.Sealed) == 0 {
		return nil
	}
	_, err := c.ResealDNS(ctx, z.Zone, r)
	if err == nil {
		*keys += len(z.Sealed)
	}
	return err
}

func (a *Commands) serialCommand() *cobra.Command {
	var request client.RaiseSerial
	var cmd *cobra.Command
	cmd = a.JSONFlag(a.APICommand("serial ZONE", "Show or raise a zone's SOA serial, and show its secondaries", 1,
		func(ctx context.Context, c *client.Client, args []string) (err error) {
			var s *client.ZoneSerial
			if cmd.Flags().Changed("after") {
				s, err = c.RaiseSerial(ctx, args[0], request)
			} else {
				s, err = c.ZoneSerial(ctx, args[0])
			}
			switch {
			case err != nil:
				return err
			case a.JSON:
				return a.PrintJSON(s)
			case s.Serial == 0:
				return a.Confirm(nil, "the serial of %s follows the generation, because the zone has no DNSSEC or TSIG keys", s.Zone)
			}
			a.Printf("%s has serial %d\n", s.Zone, s.Serial)
			if len(s.Secondaries) == 0 {
				return nil
			}
			a.Printf("\n")
			t := &cmdutil.Table{Head: []string{"SECONDARY", "SERIAL", "STATE"}}
			for _, o := range s.Secondaries {
				serial, state := "-", cmp.Or(o.Error, "behind")
				if o.Serial != 0 {
					serial = strconv.FormatUint(uint64(o.Serial), 10)
				}
				if o.Current {
					state = "current"
				}
				t.Row(o.Address, serial, state)
			}
			return a.PrintTable(t, s)
		}))
	cmd.Flags().Uint32Var(&request.After, "after", 0, "raise the serial above `SERIAL`, such as that of the previous provider")
	return cmd
}

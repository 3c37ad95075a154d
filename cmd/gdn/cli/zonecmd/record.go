package zonecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/internal/text/duration"
	"github.com/guardyn-edge/guardyn/zone"
)

func (a *Commands) RecordCommand() *cobra.Command {
	cmd := cmdutil.Group("record", "Manage DNS records", a.recordAddCommand(), a.recordSetCommand(), a.recordListCommand(), a.recordRemoveCommand())
	return a.WithZoneHints(cmd)
}

func (a *Commands) recordAddCommand() *cobra.Command {
	var ttl string
	var proxied bool
	var f recordPublishFlags
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "add ZONE NAME TYPE CONTENT",
		Short: "Add a record; use @ as NAME for the zone apex",
		Example: `  gdn record add example.com www A 192.0.2.10 --proxied --now
  gdn record add example.com @ MX "10 mail.example.com." --ttl 3600 --now
  gdn record add example.com _dmarc TXT "v=DMARC1; p=none" --now
  gdn record add example.com _acme-challenge TXT token --now`,
		Args: func(cmd *cobra.Command, given []string) error {
			if len(given) > 4 {
				return cmdutil.Usagef(cmd, "%s: unexpected argument %q; quote content that contains spaces: %q",
					cmd.CommandPath(), given[4], strings.Join(given[3:], " "))
			}
			return cmdutil.Args(4, 4)(cmd, given)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			seconds, zero, err := parseTTL(cmp.Or(ttl, "auto"))
			if err != nil {
				return cmdutil.Usagef(cmd, "%s", err)
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			if f.publish {
				op, err := recordOperation(cmd, "add", args[1:], ttl, proxied)
				if err != nil {
					return err
				}
				return a.publishRecords(cmd.Context(), c, args[0], op, f.ChangeFlags)
			}
			if !cmd.Flags().Changed("ttl") {
				seconds, zero = a.ttlOfSet(cmd.Context(), c, args[0], args[1], args[2])
			}
			r, err := c.AddRecord(cmd.Context(), args[0], client.RecordEdit{
				Name: args[1], Type: args[2], Content: args[3], TTL: seconds, ZeroTTL: zero, Proxied: proxied,
			})
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(r)
			}
			a.Printf("added %s\n", publishcmd.RecordLine(*r))
			a.warnAboutRecords(cmd.Context(), c, args[0], r.Name, r.Type)
			a.NoteDraft(args[0])
			return nil
		},
	})
	cmd.Flags().StringVar(&ttl, "ttl", "", "time to live in `SECONDS`, a duration such as 1h, or auto (default: that of the record set, or auto)")
	cmd.Flags().BoolVar(&proxied, "proxied", false, "proxy HTTP traffic for this name through the nodes (A, AAAA, CNAME, ALIAS)")
	f.add(a, cmd)
	cmd.SetFlagErrorFunc(contentFlagError)
	return cmd
}

// ttlOfSet is like parseTTL, for the TTL with which the saved records of a name and type are served. It
// returns auto if it cannot list them, because adding the record gives a more precise error.
func (a *Commands) ttlOfSet(ctx context.Context, c *client.Client, zoneName, name, rrtype string) (seconds uint32, zero bool) {
	set, err := a.Records(ctx, c, zoneName, client.RecordFilter{Name: name, Type: rrtype})
	if err != nil || len(set) == 0 {
		return 0, false
	}
	lowest := slices.MinFunc(set, func(x, y client.Record) int { return cmp.Compare(x.TTL, y.TTL) })
	if lowest.TTL == zone.DefaultTTL { // the API shows auto in this way
		return 0, false
	}
	return lowest.TTL, lowest.TTL == 0
}

func (a *Commands) recordSetCommand() (cmd *cobra.Command) {
	var ttl string
	var proxied bool
	var f recordPublishFlags
	cmd = a.JSONFlag(a.APICommand("set ZONE NAME TYPE CONTENT...", "Create or replace all the records of a name and type", 4,
		func(ctx context.Context, c *client.Client, args []string) error {
			if len(args) > 4 && strings.EqualFold(args[3], "v=spf1") {
				return cmdutil.Usagef(cmd, "each argument becomes a separate record; quote the SPF policy: %q", strings.Join(args[3:], " "))
			}
			op, err := recordOperation(cmd, "set", args[1:], ttl, proxied)
			if err != nil {
				return err
			}
			if f.publish {
				return a.publishRecords(ctx, c, args[0], op, f.ChangeFlags)
			}
			page, err := c.SetRecords(ctx, args[0], client.RecordSet{
				Name: op.Name, Type: op.Type, Contents: op.Contents, TTL: op.TTL, ZeroTTL: op.ZeroTTL, Proxied: op.Proxied,
			})
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(page.Items)
			}
			for _, r := range page.Items {
				a.Printf("set %s\n", publishcmd.RecordLine(r))
			}
			a.warnAboutRecords(ctx, c, args[0], op.Name, op.Type)
			a.NoteDraft(args[0])
			return nil
		}))
	cmd.Args = cmdutil.Args(4, -1)
	cmd.Example = `  gdn record set example.com www A 192.0.2.10 192.0.2.11 --now
  gdn record set example.com www A 192.0.2.10 --ttl 60 --proxied=false --now`
	cmd.Flags().StringVar(&ttl, "ttl", "", "time to live in `SECONDS`, a duration such as 1h, or auto (default: unchanged)")
	cmd.Flags().BoolVar(&proxied, "proxied", false, "proxy HTTP traffic for this name through the nodes (default: unchanged)")
	f.add(a, cmd)
	cmd.SetFlagErrorFunc(contentFlagError)
	return cmd
}

// contentFlagError explains an unknown flag that is probably part of unquoted content, as in -all.
func contentFlagError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok || unknown.GetSpecifiedShortnames() == "" || cmd.Flags().NArg() < 3 {
		return cmdutil.FlagError(cmd, err)
	}
	return cmdutil.Usagef(cmd, `-%s is not a flag; quote content that contains spaces, as in "v=spf1 mx -all", `+
		"and put -- before content that starts with a hyphen", unknown.GetSpecifiedShortnames())
}

// parseTTL parses the value of --ttl. zero distinguishes 0 seconds from auto.
func parseTTL(s string) (seconds uint32, zero bool, err error) {
	if s == "auto" {
		return 0, false, nil
	}
	n, err := duration.Seconds(s)
	if err != nil || n > zone.MaxTTL {
		return 0, false, fmt.Errorf("--ttl %q: want auto, or seconds from 0 to %d, as in 3600 or 1h", s, zone.MaxTTL)
	}
	return n, n == 0, nil
}

func (a *Commands) recordListCommand() *cobra.Command {
	var f client.RecordFilter
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "list ZONE",
		Short: "List a zone's records",
		Args:  cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			records, err := a.Records(cmd.Context(), c, args[0], f)
			if err != nil {
				return err
			}
			return a.PrintTable(recordTable(records), records)
		},
	})
	cmd.Flags().StringVar(&f.Name, "name", "", "only records of this `NAME` (@ is the apex)")
	cmd.Flags().StringVar(&f.Type, "type", "", "only records of this `TYPE`")
	return cmd
}

func recordTable(records []client.Record) *cmdutil.Table {
	t := &cmdutil.Table{Head: []string{"NAME", "TYPE", "TTL", "PROXIED", "CONTENT", "ID"}}
	if slices.ContainsFunc(records, func(r client.Record) bool { return r.TSIGKey != "" }) {
		t.Head = append(t.Head, "TSIG KEY")
	}
	for _, r := range records {
		proxied := ""
		if r.Proxied {
			proxied = "yes"
		}
		t.Row([]string{r.Name, r.Type, strconv.FormatUint(uint64(r.TTL), 10), proxied, r.Content, r.ID, r.TSIGKey}[:len(t.Head)]...)
	}
	return t
}

func (a *Commands) recordRemoveCommand() *cobra.Command {
	var id string
	var f recordPublishFlags
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "rm ZONE {NAME TYPE [CONTENT] | --id ID}",
		Short: "Remove one record",
		Args: func(cmd *cobra.Command, names []string) error {
			if id != "" {
				return cmdutil.Args(1, 1)(cmd, names)
			}
			return cmdutil.Args(3, 4)(cmd, names)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			if f.publish {
				return a.publishRemoval(cmd.Context(), c, args[0], id, args[1:], f.ChangeFlags)
			}
			name, r := id, &client.Record{ID: id}
			if id == "" || a.JSON {
				if r, err = a.selectRecord(cmd.Context(), c, args[0], id, args[1:]); err != nil {
					return err
				}
				name = publishcmd.RecordLine(*r)
			}
			if err := c.DeleteRecord(cmd.Context(), args[0], r.ID); err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(r)
			}
			a.Printf("removed %s\n", name)
			a.NoteDraft(args[0])
			return nil
		},
	})
	cmd.Flags().StringVar(&id, "id", "", "the record's `ID`, as gdn record list prints it")
	f.add(a, cmd)
	return cmd
}

// selectRecord returns the record with an ID. Without one, it returns the single record that matches
// a name, a type and optional content.
func (a *Commands) selectRecord(ctx context.Context, c *client.Client, zoneName, id string, what []string) (*client.Record, error) {
	if id != "" {
		list := func() ([]client.Record, error) { return a.Records(ctx, c, zoneName, client.RecordFilter{}) }
		id, err := cmdutil.CompleteID("record", id, list, func(r client.Record) string { return r.ID })
		if err != nil {
			return nil, err
		}
		r, _, err := c.Record(ctx, zoneName, id)
		return r, err
	}
	found, err := a.Records(ctx, c, zoneName, client.RecordFilter{Name: what[0], Type: what[1]})
	if err != nil {
		return nil, err
	}
	if len(what) == 3 {
		content := normalContent(what[1], what[2])
		kept := found[:0]
		for _, r := range found {
			if r.Content == content || r.Content == what[2] {
				kept = append(kept, r)
			}
		}
		found = kept
	}
	switch len(found) {
	case 1:
		return &found[0], nil
	case 0:
		return nil, cmdutil.Hint(fmt.Errorf("%s has no record matching %s", zoneName, strings.Join(what, " ")),
			"gdn record list %s shows the existing records", zoneName)
	}
	lines := make([]string, len(found))
	for i, r := range found {
		lines[i] = "  " + r.ID + "  " + publishcmd.RecordLine(r)
	}
	return nil, &cmdutil.LineErrors{
		Summary: fmt.Sprintf("%s has %d records matching %s; nothing was removed", zoneName, len(found), strings.Join(what, " ")),
		Lines:   lines,
		Hint:    "select one by adding its content or using --id",
	}
}

// normalContent normalizes record content as the control plane does. Invalid content is returned
// unchanged and matches no record.
func normalContent(rrtype, content string) string {
	t, err := zone.ParseRRType(rrtype)
	if err != nil {
		return content
	}
	normal, err := zone.ParseContent(t, content)
	if err != nil {
		return content
	}
	return normal
}

package zonecmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/zone"
)

func (a *Commands) CheckCommand() *cobra.Command {
	cmd := cmdutil.Group("check", "Manage what must keep working in a zone", a.checkListCommand(), a.checkAddCommand(), a.checkRemoveCommand())
	return a.WithZoneHints(cmd)
}

// checkEdit is an edit of one declared check.
type checkEdit struct {
	dryRun     bool
	publishing publishcmd.ChangeFlags
}

func (a *Commands) checkAddCommand() *cobra.Command {
	var edit checkEdit
	var sent, expected []string
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "add ZONE NAME CHECK...",
		Short: "Declare a check, or replace the one with this name",
		Long: `Declare a check, or replace the one with this name. Nodes run it before they accept a change that can
affect it. CHECK has one of two forms, which gdn check list also prints:

  URL [STATUS] [TEXT]   a GET request returns STATUS (default: any 2xx), and its body contains TEXT
  NAME TYPE [ANSWER]    the DNS answer has this record (default: any of the type)

Checks are anonymous, and do not follow redirects. To keep a page closed, expect 401 or 403.`,
		Example: `  gdn check add example.com shop https://www.example.com/shop 200 Add to cart --now
  gdn check add example.com mail example.com MX 10 mail.example.net. --now
  gdn check add example.com git https://git.example.com/team/app.git/info/refs 401 \
    --request-header 'User-Agent: git/2.47' --response-header WWW-Authenticate --now`,
		Args: cmdutil.Args(3, -1),
		RunE: func(cmd *cobra.Command, args []string) error {
			check, err := parseCheck(args[1], strings.Join(args[2:], " "), sent, expected)
			if err != nil {
				return cmdutil.Usagef(cmd, "%s", err)
			}
			return a.editCheck(cmd.Context(), args[0], args[1], check, &edit)
		},
	})
	cmd.Flags().StringArrayVar(&sent, "request-header", nil, "send this `HEADER`, written as 'Name: value' (repeatable)")
	cmd.Flags().StringArrayVar(&expected, "response-header", nil, "expect this `HEADER`, written as 'Name' or 'Name: part of its value' (repeatable)")
	edit.publishing.AddNowAndDryRun(a.Publisher, cmd, &edit.dryRun)
	return cmd
}

func (a *Commands) checkRemoveCommand() *cobra.Command {
	var edit checkEdit
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "rm ZONE NAME",
		Short: "Remove a declared check",
		Long:  "Remove a declared check. The entries that nodes have learned have no name, and expire by themselves.",
		Args:  cmdutil.Args(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.editCheck(cmd.Context(), args[0], args[1], zone.Check{}, &edit)
		},
	})
	edit.publishing.AddNowAndDryRun(a.Publisher, cmd, &edit.dryRun)
	return cmd
}

// parseCheck returns the normal form of a check in text form, with its headers.
func parseCheck(name, text string, sent, expected []string) (zone.Check, error) {
	if strings.TrimSpace(text) == "" { // Set would take that for a removal
		return zone.Check{}, errors.New(`CHECK is empty; write "URL [STATUS] [TEXT]" or "NAME TYPE [ANSWER]"`)
	}
	var s zone.Settings
	if err := s.Set("checks."+name, text); err != nil {
		if target := strings.Fields(text)[0]; !strings.Contains(target, "://") { // it was read as a DNS question
			err = fmt.Errorf("%w; to check a page, write its whole URL, as in https://%s", err, target)
		}
		return zone.Check{}, err
	}
	check := s.Checks[name]
	if check.URL == "" && len(sent)+len(expected) > 0 {
		return check, errors.New("only the check of a URL can have headers")
	}
	check.RequestHeaders, check.ResponseHeaders = headerLines(sent), headerLines(expected)
	return check.Normalize()
}

// headerLines joins headers. It also accepts NAME=VALUE, which gdn site set takes for the same flags.
func headerLines(headers []string) string {
	var lines []string
	for _, header := range headers {
		if at := strings.IndexAny(header, ":="); at >= 0 {
			header = header[:at] + ":" + header[at+1:]
		}
		lines = append(lines, header)
	}
	return strings.Join(lines, "\n")
}

// editCheck saves a check, or removes the named one if check is zero.
func (a *Commands) editCheck(ctx context.Context, zoneRef, name string, check zone.Check, edit *checkEdit) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	z, err := c.Zone(ctx, zoneRef)
	if err != nil {
		return err
	}
	removes := check == zone.Check{}
	if zoneName, _ := zone.ParseName(z.Name); !removes && !check.Host().Under(zoneName) {
		return fmt.Errorf("check %s: %s is not in the zone %s", name, check.Host(), z.Name)
	}
	if a.Now {
		e := client.Edit{Zone: z.Name, Checks: map[string]zone.Check{name: check}, DryRun: edit.dryRun}
		return a.PublishNow(ctx, c, e, edit.publishing)
	}
	previous, err := saveCheck(ctx, c, z.Name, name, check, edit.dryRun)
	if err != nil {
		return err
	}
	return a.printCheckEdit(z.Name, name, previous, check, edit.dryRun)
}

// saveCheck reads, edits and writes a zone's settings, and starts again if somebody else changed them
// in between. It returns the check that had the name before, if any.
func saveCheck(ctx context.Context, c *client.Client, zoneName, name string, check zone.Check, dryRun bool) (previous zone.Check, err error) {
	for range publishcmd.ReadAttempts {
		s, revision, err := c.Settings(ctx, zoneName)
		if err != nil {
			return previous, err
		}
		previous = s.Checks[name]
		if s.Checks, err = withCheck(s.Checks, name, check); err != nil {
			return previous, err
		}
		if _, err := s.Normalize(); err != nil || dryRun {
			return previous, err
		}
		_, _, err = c.PutSettings(ctx, zoneName, *s, client.WriteOptions{IfRevision: revision, IfAbsent: revision == 0})
		if cmdutil.RefusalOf(err).Status != http.StatusPreconditionFailed {
			return previous, err
		}
	}
	return previous, cmdutil.Hint(fmt.Errorf("the settings of %s kept changing; nothing was saved", zoneName), "try again")
}

// withCheck returns checks with the named one replaced, or without it if check is zero.
func withCheck(checks map[string]zone.Check, name string, check zone.Check) (map[string]zone.Check, error) {
	edited := map[string]zone.Check{}
	maps.Copy(edited, checks)
	if check != (zone.Check{}) {
		edited[name] = check
		return edited, nil
	}
	if _, exists := checks[name]; !exists {
		err := fmt.Errorf("the zone has no saved check named %q", name)
		if len(checks) == 0 {
			return nil, err
		}
		return nil, cmdutil.Hint(err, "its checks are %s", cmdutil.Join(slices.Sorted(maps.Keys(checks))))
	}
	delete(edited, name)
	return edited, nil
}

func (a *Commands) printCheckEdit(zoneName, name string, previous, now zone.Check, dryRun bool) error {
	if a.JSON {
		return a.PrintJSON(struct {
			Name     string     `json:"name"`
			Check    zone.Check `json:"check,omitzero"`
			Previous zone.Check `json:"previous,omitzero"`
		}{name, now, previous})
	}
	verb, wouldVerb, text := "added", "would add", now.String()
	switch {
	case now == zone.Check{}:
		verb, wouldVerb, text = "removed", "would remove", previous.String()
	case previous == now:
		verb, wouldVerb = "kept", "would keep"
	case previous != zone.Check{}:
		verb, wouldVerb, text = "replaced", "would replace", previous.String()+" → "+now.String()
	}
	if dryRun {
		verb = wouldVerb
	}
	a.Printf("%s check %s: %s\n", verb, name, text)
	a.PrintNotLive(zoneName, dryRun)
	return nil
}

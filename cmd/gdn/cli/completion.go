package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/zonecmd"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/zone"
)

// completionTimeout limits how long a shell waits after the Tab key.
const completionTimeout = time.Second

// A completer lists the values of an argument. A tab separates each from its description, if it has one.
type completer func(context.Context, *client.Client) ([]string, error)

// addCompletions completes --zone and the arguments of every command below parent. It reads their
// usage lines.
func (a *app) addCompletions(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		a.addCompletions(cmd)
		_ = cmd.RegisterFlagCompletionFunc("zone", a.completeWith(cmdutil.ZoneChoices)) // it fails if there is no such flag
		lists := completersOf(cmd)
		if lists == nil {
			continue
		}
		cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) == 0 {
				return a.completeWith(lists...)(cmd, args, prefix)
			}
			if list := completerAfter(cmd, args); list != nil {
				return a.completeWith(list)(cmd, args, prefix)
			}
			return nil, cobra.ShellCompDirectiveDefault
		}
	}
}

func completersOf(cmd *cobra.Command) []completer {
	words, group := strings.Fields(cmd.Use), cmd.Parent().Name()
	takesNewName := cmd.CommandPath() == "gdn site add" || cmd.CommandPath() == "gdn zone create"
	switch {
	case cmd.Name() == "doctor":
		return []completer{cmdutil.ZoneChoices, hostChoices}
	case len(words) == 1 && cmd.Flags().Lookup("zone") != nil: // see addZoneForm
		return []completer{cmdutil.ZoneChoices}
	case len(words) == 1, takesNewName:
		return nil
	case namesZone(cmd, words[1]):
		return []completer{cmdutil.ZoneChoices}
	case words[1] == "HOST":
		return []completer{hostChoices}
	case words[1] == "[CHANGE]", words[1] == "ID" && group == "change":
		return []completer{changeChoices}
	case words[1] == "ID" && group == "review":
		return []completer{reviewChoices}
	}
	return nil
}

// completerAfter returns the completer for the argument that follows args, or nil if it may be a file.
func completerAfter(cmd *cobra.Command, args []string) completer {
	switch {
	case cmd.Name() == "discard":
		return partChoices(args[0])
	case cmd.Parent().Name() == "record":
		return recordChoices(args[0], args[1:])
	case strings.Contains(cmd.Use, "PHASE") && len(args) == 1:
		return phaseChoices
	}
	return nil
}

// completeWith offers the names that arrive in time. An error would garble the command line.
func (a *app) completeWith(lists ...completer) cobra.CompletionFunc {
	const directive = cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	return func(cmd *cobra.Command, _ []string, prefix string) (choices []string, _ cobra.ShellCompDirective) {
		if a.TokenFile == "-" { // that would read from the terminal
			return nil, directive
		}
		c, err := a.Client()
		if err != nil {
			return nil, directive
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		for _, list := range lists {
			found, _ := list(ctx, c)
			choices = append(choices, found...)
		}
		return slices.DeleteFunc(choices, func(choice string) bool { return !strings.HasPrefix(choice, prefix) }), directive
	}
}

func hostChoices(ctx context.Context, c *client.Client) (hosts []string, _ error) {
	sites, err := cmdutil.AllSites(ctx, c)
	for _, s := range sites {
		hosts = append(hosts, s.Host)
	}
	return hosts, err
}

// changeChoices lists the recent changes, newest first.
func changeChoices(ctx context.Context, c *client.Client) (ids []string, _ error) {
	page, err := c.Changes(ctx, client.ChangeOptions{PageOptions: client.PageOptions{Limit: publishcmd.MaxEditLines}})
	if err != nil {
		return nil, err
	}
	for _, ch := range page.Items {
		about := fmt.Sprintf("%s, %s by %s %s", ch.State, cmdutil.Join(ch.Zones), ch.Author, ch.Message)
		ids = append(ids, shortid.Of(ch.ID)+"\t"+safetext.Visible(strings.TrimSpace(about)))
	}
	return ids, nil
}

// reviewChoices lists the recent requests that are open.
func reviewChoices(ctx context.Context, c *client.Client) (ids []string, _ error) {
	for _, r := range publishcmd.RecentReviews(ctx, c) {
		if r.State == client.ReviewOpen {
			ids = append(ids, shortid.Of(r.ID)+"\t"+safetext.Visible(r.Summary))
		}
	}
	return ids, nil
}

func phaseChoices(context.Context, *client.Client) (names []string, _ error) {
	for _, phase := range zone.Phases() {
		names = append(names, string(phase))
	}
	return names, nil
}

// recordChoices lists the names of a zone's records, or the types of the name that is given.
func recordChoices(zoneName string, given []string) completer {
	return func(ctx context.Context, c *client.Client) (choices []string, _ error) {
		records, err := cmdutil.Collect(ctx, 0, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Record], error) {
			return c.Records(ctx, zoneName, client.RecordFilter{}, o)
		})
		for _, r := range records {
			switch {
			case len(given) == 0:
				choices = append(choices, strings.TrimSuffix(r.Name, "."+zoneName))
			case len(given) == 1 && r.Name == zonecmd.Absolute(zoneName, given[0]):
				choices = append(choices, r.Type)
			}
		}
		slices.Sort(choices)
		return slices.Compact(choices), err
	}
}

// partChoices lists the sites and objects of a zone that have a saved edit. It omits record sets, which
// the dry run describes only in text.
func partChoices(zoneName string) completer {
	return func(ctx context.Context, c *client.Client) (parts []string, _ error) {
		preview, err := c.Discard(ctx, zoneName, client.DiscardRequest{DryRun: true})
		if err != nil || len(preview.Zones) == 0 {
			return nil, err
		}
		for _, e := range preview.Zones[0].Edits {
			if e.Site != "" {
				parts = append(parts, e.Site)
			} else if e.Object != "dns" {
				parts = append(parts, e.Object)
			}
		}
		slices.Sort(parts)
		return slices.Compact(parts), nil
	}
}

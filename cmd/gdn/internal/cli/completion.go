package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

// completionTimeout limits how long a shell waits after the Tab key.
const completionTimeout = time.Second

// A completer lists the values of an argument. A tab separates each from its description, if it has one.
type completer func(context.Context, *api.Client) ([]string, error)

// addCompletions completes --zone and the first argument of every command below parent. It reads their
// usage lines.
func (a *app) addCompletions(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		a.addCompletions(cmd)
		_ = cmd.RegisterFlagCompletionFunc("zone", a.completeWith(zoneChoices)) // it fails if there is no such flag
		lists := completersOf(cmd)
		if lists == nil {
			continue
		}
		cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveDefault
			}
			return a.completeWith(lists...)(cmd, args, prefix)
		}
	}
}

func completersOf(cmd *cobra.Command) []completer {
	words, group := strings.Fields(cmd.Use), cmd.Parent().Name()
	takesNewName := cmd.CommandPath() == "gdn site add" || cmd.CommandPath() == "gdn zone create"
	switch {
	case cmd.Name() == "doctor":
		return []completer{zoneChoices, hostChoices}
	case len(words) == 1 && cmd.Flags().Lookup("zone") != nil: // see addZoneForm
		return []completer{zoneChoices}
	case len(words) == 1, takesNewName:
		return nil
	case namesZone(cmd, words[1]):
		return []completer{zoneChoices}
	case words[1] == "HOST":
		return []completer{hostChoices}
	case words[1] == "[CHANGE]", words[1] == "ID" && group == "change":
		return []completer{changeChoices}
	}
	return nil
}

// completeWith offers the names that arrive in time. An error would garble the command line.
func (a *app) completeWith(lists ...completer) cobra.CompletionFunc {
	const directive = cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	return func(cmd *cobra.Command, _ []string, prefix string) (choices []string, _ cobra.ShellCompDirective) {
		if a.tokenFile == "-" { // that would read from the terminal
			return nil, directive
		}
		c, err := a.client()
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

func zoneChoices(ctx context.Context, c *api.Client) (names []string, _ error) {
	for z, err := range api.All(ctx, c.Zones) {
		if err != nil {
			return names, err
		}
		names = append(names, z.Name)
	}
	return names, nil
}

func hostChoices(ctx context.Context, c *api.Client) (hosts []string, _ error) {
	ofAllZones := func(ctx context.Context, o api.PageOptions) (*api.Page[client.SavedSite], error) {
		return c.Sites(ctx, "", o)
	}
	for s, err := range api.All(ctx, ofAllZones) {
		if err != nil {
			return hosts, err
		}
		hosts = append(hosts, s.Host)
	}
	return hosts, nil
}

// changeChoices lists the recent changes, newest first.
func changeChoices(ctx context.Context, c *api.Client) (ids []string, _ error) {
	page, err := c.Changes(ctx, client.ChangeOptions{PageOptions: api.PageOptions{Limit: maxEditLines}})
	if err != nil {
		return nil, err
	}
	for _, ch := range page.Items {
		about := fmt.Sprintf("%s, %s by %s %s", ch.State, join(ch.Zones), ch.Author, ch.Message)
		ids = append(ids, shortid.Of(ch.ID)+"\t"+safetext.Visible(strings.TrimSpace(about)))
	}
	return ids, nil
}

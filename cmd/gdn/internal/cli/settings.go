package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
)

func (a *app) settingsCommand() *cobra.Command {
	var file string
	set := a.jsonFlag(&cobra.Command{
		Use:   "set ZONE {KEY=VALUE... | --file FILE}",
		Short: "Change settings of a zone; an empty value restores the default",
		Long:  settingsHelp(),
		Example: `  gdn settings set example.com trace_sampling=100%
  gdn settings set example.com soa.refresh=7200 always_https=true`,
		Args: func(cmd *cobra.Command, names []string) error {
			if file != "" {
				return args(1, 1)(cmd, names)
			}
			return args(2, -1)(cmd, names)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			write, err := a.settingsWrite(cmd, args, file)
			if err != nil {
				return err
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			now, err := write(c)
			if err != nil {
				return err
			}
			if a.json {
				return a.printJSON(now)
			}
			a.printf("%s: settings changed; %s\n", args[0], nextApply)
			return nil
		},
	})
	set.Flags().StringVarP(&file, "file", "f", "", "replace all settings from a YAML `FILE` in the format printed by show")
	// A key without its value must not be taken for a file.
	acceptArgumentFor(set, "file", 1, func(word string) bool {
		named := slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(word))
		isSetting := strings.Contains(word, "=")
		return word == "-" || (named && !isSetting)
	})
	show := a.jsonFlag(&cobra.Command{
		Use:   "show ZONE",
		Short: "Print the settings that differ from the default, as YAML",
		Args:  args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.client()
			if err != nil {
				return err
			}
			s, _, err := c.Settings(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.printObject(s)
		},
	})
	return group("settings", "Manage a zone's settings", set, show)
}

func settingsHelp() string {
	var b strings.Builder
	b.WriteString("Change settings of a zone. An empty value restores the default. Switches are on or off, and off by\n" +
		"default. Lists are comma-separated.")
	for _, section := range settings.Sections() {
		fmt.Fprintf(&b, "\n\n%s:\n", section.Title)
		for _, s := range section.Settings {
			if s.FormOnly {
				continue
			}
			fmt.Fprintf(&b, "\n  %-24s %s", s.TextKey(), s.Label)
			if s.Choices != nil {
				b.WriteString(": " + strings.Join(s.Choices, " or "))
			}
			if s.Default != "" {
				fmt.Fprintf(&b, " (default %s)", s.Default)
			}
		}
	}
	return b.String()
}

// settingsWrite parses the arguments or file and returns a function that saves the settings.
func (a *app) settingsWrite(cmd *cobra.Command, args []string, file string) (func(*api.Client) (*zone.Settings, error), error) {
	ctx, name := cmd.Context(), args[0]
	if file != "" {
		var s zone.Settings
		if err := a.readYAML(file, &s); err != nil {
			return nil, err
		}
		return func(c *api.Client) (*zone.Settings, error) {
			now, _, err := c.PutSettings(ctx, name, s, api.WriteOptions{})
			return now, err
		}, nil
	}
	patch := api.SettingsPatch{Set: map[string]string{}}
	for _, kv := range args[1:] {
		key, value, ok := strings.Cut(kv, "=")
		if _, twice := patch.Set[key]; !ok || key == "" || twice {
			return nil, usagef(cmd, "invalid setting %q: use KEY=VALUE, and give each key only once", kv)
		}
		patch.Set[key] = value
	}
	return func(c *api.Client) (*zone.Settings, error) {
		now, _, err := c.PatchSettings(ctx, name, patch, api.WriteOptions{})
		return now, err
	}, nil
}

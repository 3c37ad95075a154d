package zonecmd

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

func (a *Commands) SettingsCommand() *cobra.Command {
	var file string
	var f publishcmd.ChangeFlags
	set := a.JSONFlag(&cobra.Command{
		Use:   "set ZONE {KEY=VALUE... | --file FILE}",
		Short: "Change settings of a zone; an empty value restores the default",
		Long:  settingsHelp(),
		Example: `  gdn settings set example.com trace_sampling=100% --now
  gdn settings set example.com soa.refresh=7200 always_https=true --now`,
		Args: func(cmd *cobra.Command, names []string) error {
			if file != "" {
				return cmdutil.Args(1, 1)(cmd, names)
			}
			return cmdutil.Args(2, -1)(cmd, names)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			whole, patch, err := a.settingsInput(cmd, args, file)
			if err != nil {
				return err
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			var now *zone.Settings
			switch ctx := cmd.Context(); {
			case a.Now && whole != nil:
				return a.SetNow(ctx, c, args[0], kinds.Settings.Kind, kinds.SingletonName, whole, f)
			case a.Now:
				return a.PublishNow(ctx, c, client.Edit{Zone: args[0], Settings: patch}, f)
			case whole != nil:
				now, _, err = c.PutSettings(ctx, args[0], *whole, client.WriteOptions{})
			default:
				now, _, err = c.PatchSettings(ctx, args[0], client.SettingsPatch{Set: patch}, client.WriteOptions{})
			}
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(now)
			}
			a.Printf("%s: settings changed; %s\n", args[0], a.NotLive(args[0]))
			return nil
		},
	})
	set.Flags().StringVarP(&file, "file", "f", "", "replace all settings from a YAML `FILE` in the format printed by show")
	f.AddNow(a.Publisher, set)
	// A key without its value must not be taken for a file.
	cmdutil.AcceptArgumentFor(set, "file", 1, func(word string) bool {
		named := slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(word))
		isSetting := strings.Contains(word, "=")
		return word == "-" || (named && !isSetting)
	})
	show := a.JSONFlag(&cobra.Command{
		Use:   "show ZONE",
		Short: "Print the settings that differ from the default, as YAML",
		Args:  cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			s, _, err := c.Settings(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.PrintObject(s)
		},
	})
	return cmdutil.Group("settings", "Manage a zone's settings", set, show)
}

func settingsHelp() string {
	var b strings.Builder
	b.WriteString("Change settings of a zone. An empty value restores the default. Switches are on or off, and off by\n" +
		"default, but a zone's first site turns compression on. Lists are comma-separated.")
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

// settingsInput returns either the settings in the file, or the values in the arguments.
func (a *Commands) settingsInput(cmd *cobra.Command, args []string, file string) (whole *zone.Settings, patch map[string]string, _ error) {
	if file != "" {
		whole = new(zone.Settings)
		return whole, nil, a.ReadYAML(file, whole)
	}
	patch = map[string]string{}
	for _, kv := range args[1:] {
		key, value, ok := strings.Cut(kv, "=")
		if _, twice := patch[key]; !ok || key == "" || twice {
			return nil, nil, cmdutil.Usagef(cmd, "invalid setting %q: use KEY=VALUE, and give each key only once", kv)
		}
		patch[key] = value
	}
	return nil, patch, nil
}

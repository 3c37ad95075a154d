package fleetcmd

import (
	"cmp"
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
	"github.com/guardyn-edge/guardyn/internal/text/duration"
	"github.com/guardyn-edge/guardyn/protocol/policy"
)

func (a *Commands) ClusterCommand() *cobra.Command {
	show := a.JSONFlag(&cobra.Command{
		Use:   "show",
		Short: "Show the default rollout settings",
		Args:  cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			s, _, err := c.ClusterSettings(cmd.Context())
			if err != nil {
				return err
			}
			return a.printCluster(s)
		},
	})
	set := a.JSONFlag(&cobra.Command{
		Use:   "set KEY=VALUE...",
		Short: "Change the default rollout settings",
		Long: `Change the rollout settings that apply and rollback use unless flags override them. An empty value
restores a key's default.

  rollout         direct (default): nodes update independently
                  coordinated: all cohort members update, or none do
  confirm_window  time after which an unconfirmed trial reverts; 0s (default) disables trials;
                  must be at least twice the soak, and requires rollout=coordinated
  deadline        time allowed for the cohort to vote (default 5m0s)
  soak            how long each member must stay healthy during a trial (default 10s)
  margin          allowed increase in the error rate during a trial, in percentage points (default 1.00%)` + policyHelp() + `
  verify_zones    off: tenants' new zones need no proof of ownership (default on)
  name_servers    comma-separated name servers that new and imported zones get (default none)
  retention       days for which old versions are retained, or off (default 30d; off after an upgrade)`,
		Example: `  gdn cluster set rollout=coordinated confirm_window=90s
  gdn cluster set rollout= confirm_window=`,
		Args: cmdutil.Args(1, -1),
		RunE: func(cmd *cobra.Command, args []string) error {
			edit, err := clusterEdit(cmd, args)
			if err != nil {
				return err
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			s, err := changeCluster(cmd.Context(), c, edit)
			if err != nil {
				return err
			}
			return a.printCluster(s)
		},
	})
	return cmdutil.Group("cluster", "Manage default rollout settings (requires an operator token)", show, set)
}

func (a *Commands) printCluster(s *client.ClusterSettings) error {
	if a.JSON {
		return a.PrintJSON(s)
	}
	for _, line := range [][2]string{
		{"rollout", s.Rollout},
		{"confirm_window", s.ConfirmWindow.String()},
		{"deadline", s.Deadline.String()},
		{"soak", s.Soak.String()},
		{"margin", s.Margin.String()},
	} {
		a.Printf("%s: %s\n", line[0], line[1])
	}
	for _, k := range policy.Keys() {
		a.Printf("%s: %s\n", k.Name, k.Get(s.Policy))
	}
	a.Printf("verify_zones: %s\n", cmp.Or(s.VerifyZones, "on"))
	if s.NameServers != "" {
		a.Printf("name_servers: %s\n", s.NameServers)
	}
	if s.Retention != "" {
		a.Printf("retention: %s\n", s.Retention)
	}
	return nil
}

// policyHelp describes the policy settings, in the layout of the help of cluster set.
func policyHelp() string {
	var b strings.Builder
	for _, k := range policy.Keys() {
		fmt.Fprintf(&b, "\n  %-15s %s (default %s)", k.Name, k.Help, k.Default)
	}
	return b.String()
}

// clusterSetters returns the setter of every key. Their errors describe the valid values.
func clusterSetters() map[string]func(*client.ClusterSettingsEdit, string) error {
	all := map[string]func(*client.ClusterSettingsEdit, string) error{}
	for key, set := range clusterKeys {
		all[key] = func(e *client.ClusterSettingsEdit, v string) error {
			if set(e, v) != nil {
				return fmt.Errorf("want %s, or an empty value for the default", clusterRanges[key])
			}
			return nil
		}
	}
	for _, k := range policy.Keys() {
		all[k.Name] = func(e *client.ClusterSettingsEdit, v string) error {
			k.Set(&e.PolicyEdit, v)
			return k.Check(v)
		}
	}
	all["verify_zones"] = func(e *client.ClusterSettingsEdit, v string) error {
		if e.VerifyZones = &v; v != "" && v != "on" && v != "off" {
			return errors.New("want on or off")
		}
		return nil
	}
	all["name_servers"] = func(e *client.ClusterSettingsEdit, v string) error {
		e.NameServers = &v // the control plane validates it
		return nil
	}
	all["retention"] = func(e *client.ClusterSettingsEdit, v string) error {
		e.Retention = &v // the control plane validates it
		return nil
	}
	return all
}

// clusterKeys maps each setting name to its setter. An empty value restores the default.
var clusterKeys = map[string]func(*client.ClusterSettingsEdit, string) error{
	"rollout": func(e *client.ClusterSettingsEdit, v string) error {
		return setKey(&e.Rollout, v, func(v string) (string, error) {
			if v != "direct" && v != "coordinated" {
				return "", errRange
			}
			return v, nil
		})
	},
	"confirm_window": func(e *client.ClusterSettingsEdit, v string) error { return setKey(&e.ConfirmWindow, v, parseSpan) },
	"deadline":       func(e *client.ClusterSettingsEdit, v string) error { return setKey(&e.Deadline, v, notZero(parseSpan)) },
	"soak":           func(e *client.ClusterSettingsEdit, v string) error { return setKey(&e.Soak, v, notZero(parseSpan)) },
	"margin": func(e *client.ClusterSettingsEdit, v string) error {
		return setKey(&e.Margin, v, notZero(publishcmd.ParseMargin))
	},
}

func setKey[T any](to **T, v string, parse func(string) (T, error)) error {
	if v == "" {
		*to = nil
		return nil
	}
	got, err := parse(v)
	*to = &got
	return err
}

func parseSpan(v string) (client.Duration, error) {
	d, err := duration.Parse(v)
	return client.Duration(d), err
}

var errRange = errors.New("out of range")

// notZero wraps parse to reject zero, which users might otherwise expect to mean the default.
func notZero[T comparable](parse func(string) (T, error)) func(string) (T, error) {
	return func(v string) (T, error) {
		var zero T
		got, err := parse(v)
		if err == nil && got == zero {
			err = errRange
		}
		return got, err
	}
}

// clusterRanges describes the valid values of each setting, matching docs/reference/publishing.md.
var clusterRanges = map[string]string{
	"rollout": "direct or coordinated", "confirm_window": "0s, or at least twice the soak, up to 24h", "deadline": "100ms to 24h",
	"soak": "1ms to 24h", "margin": publishcmd.MarginRange,
}

// clusterEdit parses KEY=VALUE arguments and reports all errors together.
func clusterEdit(cmd *cobra.Command, args []string) (func(*client.ClusterSettingsEdit), error) {
	var problems []string
	bad := func(format string, a ...any) { problems = append(problems, fmt.Sprintf(format, a...)) }
	values, setters := map[string]string{}, clusterSetters()
	for _, kv := range args {
		key, value, ok := strings.Cut(kv, "=")
		_, twice := values[key]
		set := setters[key]
		switch {
		case !ok || twice:
			bad("invalid setting %q: use KEY=VALUE, and give each key only once", kv)
			continue
		case set == nil:
			bad("unknown key %q; the keys are %s", key, strings.Join(slices.Sorted(maps.Keys(setters)), ", "))
		default:
			if err := set(new(client.ClusterSettingsEdit), value); err != nil {
				bad("%s=%s: %v", key, value, err)
			}
		}
		values[key] = value
	}
	if len(problems) > 0 {
		return nil, cmdutil.Usagef(cmd, "%s", strings.Join(problems, "\n"))
	}
	return func(e *client.ClusterSettingsEdit) {
		for key, value := range values {
			_ = setters[key](e, value)
		}
	}, nil
}

// clusterAttempts limits read-modify-write attempts when the settings change concurrently.
const clusterAttempts = 5

func changeCluster(ctx context.Context, c *client.Client, edit func(*client.ClusterSettingsEdit)) (*client.ClusterSettings, error) {
	for attempt := 1; ; attempt++ {
		s, revision, err := c.ClusterSettings(ctx)
		if err != nil {
			return nil, err
		}
		e := s.Edit()
		edit(&e)
		s, _, err = c.PutClusterSettings(ctx, e, client.WriteOptions{IfRevision: revision})
		var problem *client.Error
		if err == nil || attempt == clusterAttempts || !errors.As(err, &problem) || problem.Status != http.StatusPreconditionFailed {
			return s, err
		}
	}
}

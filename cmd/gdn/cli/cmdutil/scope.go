package cmdutil

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
)

// ZoneFlag adds a repeatable --zone flag. *scope stays nil unless the flag is given.
func ZoneFlag(cmd *cobra.Command, scope **client.Scope, usage string) {
	scopeFlag(cmd, scope, "zone", usage+" (repeatable)", func(s *client.Scope, v string) error {
		s.Zones = append(s.Zones, strings.Split(v, ",")...)
		return nil
	})
}

// PublishScopeFlags adds --zone and --workspace.
func PublishScopeFlags(cmd *cobra.Command, scope **client.Scope) {
	ZoneFlag(cmd, scope, "include only this `ZONE`; others stay as published")
	scopeFlag(cmd, scope, "workspace", "include only the zones of this `WORKSPACE`", func(s *client.Scope, v string) error {
		if s.Workspace != "" {
			return errors.New("name only one workspace")
		}
		s.Workspace = v
		return nil
	})
}

func scopeFlag(cmd *cobra.Command, scope **client.Scope, name, usage string, set func(*client.Scope, string) error) {
	cmd.Flags().Func(name, usage, func(v string) error {
		if v == "" {
			return errors.New("the name is empty")
		}
		if *scope == nil {
			*scope = &client.Scope{}
		}
		return set(*scope, v)
	})
}

// VersionFlag adds a --version flag that accepts 42 or v42.
func VersionFlag(cmd *cobra.Command, version *uint64, usage string) {
	cmd.Flags().Func("version", usage, func(v string) (err error) {
		if *version, err = strconv.ParseUint(strings.TrimPrefix(v, "v"), 10, 63); err != nil || *version == 0 {
			return errors.New("not a version; gdn history --zone ZONE lists them")
		}
		return nil
	})
}

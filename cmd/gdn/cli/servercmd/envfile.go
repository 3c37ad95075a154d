package servercmd

import (
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/standalone"
)

// envFileFlag adds --env-file to a command that reads a server's variables.
func (a *Commands) envFileFlag(cmd *cobra.Command) *cobra.Command {
	path, run := cmd.Flags().String("env-file", "", "read the variables that are not set from `FILE`"), cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *path != "" {
			values, err := standalone.ReadEnvFile(*path, cmdutil.KnownEnviron())
			if err != nil {
				return fmt.Errorf("--env-file: %w", err)
			}
			for name, value := range values {
				if _, set := a.Lookup(name); !set {
					a.setenv(name, value)
				}
			}
		}
		return run(cmd, args)
	}
	return cmd
}

// printControlEnviron prints the variables with which gdn serve replaces the control plane in dir.
func (a *Commands) printControlEnviron(dir string, given map[string]string) error {
	secrets, err := datadir.ReadSecrets(dir)
	if err != nil {
		return cmdutil.Hint(err, "pass the server's directory with --data")
	}
	if _, _, err := a.loadSettings(dir, given); err != nil {
		return err
	}
	if _, err := a.standaloneConfig(dir, secrets); err != nil {
		return err
	}
	values := map[string]string{}
	for _, name := range cmdutil.ControlEnviron() {
		if value := a.Getenv(name); value != "" {
			values[name] = value
		}
	}
	text := "# Guardyn control plane. This file contains secrets. Add " + cmdutil.EnvDatabaseURL + ".\n"
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text += standalone.Assignment(name, values[name]) + "\n"
	}
	_, err = fmt.Fprint(a.Stdout, text)
	return err
}

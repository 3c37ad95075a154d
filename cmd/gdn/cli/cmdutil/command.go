package cmdutil

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// OnlyGroups annotates a command whose usage line already shows that it requires a subcommand.
const OnlyGroups = "onlyGroups"

// Group returns a parent command. A missing or unknown subcommand is a usage error.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:                   use + " COMMAND",
		Short:                 short,
		Args:                  cobra.ArbitraryArgs,
		Annotations:           map[string]string{OnlyGroups: "yes"},
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				cmd.SetOut(cmd.ErrOrStderr())
				_ = cmd.Help()
				return Usagef(cmd, "%s needs a command", cmd.CommandPath())
			}
			return UnknownCommand(cmd, args[0])
		},
	}
	cmd.SuggestionsMinimumDistance = 2
	cmd.AddCommand(commands...)
	return cmd
}

func UnknownCommand(cmd *cobra.Command, name string) error {
	err := Usagef(cmd, "unknown command %q for %s", name, cmd.CommandPath())
	if name == "ls" && !cmd.HasParent() { // the closest name is gdn list, which manages the lists of rules
		err.Hint = "did you mean gdn zone ls or gdn site ls?"
	} else if (name == "logs" || name == "log") && !cmd.HasParent() { // the closest name is gdn login
		err.Hint = "gdn events ZONE lists failed and blocked requests, and a server's --access-log records all of them"
	} else if (name == "freeze" || name == "resume") && !cmd.HasParent() {
		err.Hint = "did you mean gdn change " + name + "?"
	} else if near := cmd.SuggestionsFor(name); len(near) > 0 {
		err.Hint = "did you mean " + cmd.CommandPath() + " " + near[0] + "?"
	} else if cmd.HasParent() && cmd.HasAvailableSubCommands() {
		var names []string
		for _, c := range cmd.Commands() {
			if c.IsAvailableCommand() {
				names = append(names, c.Name())
			}
		}
		slices.Sort(names)
		err.Hint = cmd.CommandPath() + " has these commands: " + Join(names)
	}
	return err
}

// FlagError converts a flag parsing error to a usage error that describes the expected format.
func FlagError(cmd *cobra.Command, err error) error {
	// In "gdn site ad HOST --now", the flag is unknown only because the command is.
	if parsed := cmd.Flags().Args(); cmd.Annotations[OnlyGroups] != "" && len(parsed) > 0 {
		return UnknownCommand(cmd, parsed[0])
	}
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return Usagef(cmd, "%s", err)
	}
	what := invalid.Unwrap().Error()
	switch invalid.GetFlag().Value.Type() {
	case "DURATION":
		what = "write a number with its unit, as in 90s or 1h30m"
	case "int":
		what = "write a whole number"
	}
	return Usagef(cmd, "--%s %q: %s", invalid.GetFlag().Name, invalid.GetValue(), what)
}

// AcceptArgumentFor lets a last argument, at the given index, stand for a flag that is not set.
func AcceptArgumentFor(cmd *cobra.Command, flag string, index int, plausible func(string) bool) {
	taken := false
	RewriteArguments(cmd, func(given []string) ([]string, error) {
		if taken { // the arguments are rewritten once for each stage of the command
			return given[:index], nil
		}
		if len(given) != index+1 || cmd.Flags().Changed(flag) || !plausible(given[index]) {
			return given, nil
		}
		taken = true
		if err := cmd.Flags().Set(flag, given[index]); err != nil {
			return nil, FlagError(cmd, err)
		}
		return given[:index], nil
	})
}

// RewriteArguments passes the arguments through rewrite before each stage of cmd sees them.
func RewriteArguments(cmd *cobra.Command, rewrite func([]string) ([]string, error)) {
	wrap := func(stage func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
		if stage == nil {
			return nil
		}
		return func(cmd *cobra.Command, given []string) error {
			given, err := rewrite(given)
			if err != nil {
				return err
			}
			return stage(cmd, given)
		}
	}
	cmd.Args = wrap(cmd.Args)
	cmd.PreRunE = wrap(cmd.PreRunE)
	cmd.RunE = wrap(cmd.RunE)
}

// Args returns a validator that requires between least and most arguments. A negative most means no
// upper limit.
func Args(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return Usagef(cmd, "%s: missing argument", cmd.CommandPath())
		case most >= 0 && len(args) > most:
			return Usagef(cmd, "%s: unexpected argument %q", cmd.CommandPath(), args[most])
		}
		return nil
	}
}

// Package cli implements the gdn command line. Most commands call the control plane's HTTP API.
// Others run the control plane, an edge node or a bridge.
package cli

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/restart"
)

// Env holds a command's standard streams, environment variables and terminal properties.
type Env struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Environ holds the variables as KEY=VALUE.
	Environ []string
	// StdoutIsTerminal enables colours, and StderrIsTerminal enables progress output.
	StdoutIsTerminal, StderrIsTerminal bool
	// TerminalSize returns the current terminal size, or zeros if it is unknown. It may be nil.
	TerminalSize func() (columns, rows int)
	// ReadSecret reads a line without echo. It is nil unless Stdin is a terminal.
	ReadSecret func(context.Context) (string, error)
	// Transport, if not nil, carries the requests to the control plane. Simulations set it.
	Transport http.RoundTripper
}

// Getenv returns the last value of a variable, "" when it is not set.
func (e Env) Getenv(name string) string {
	value, _ := e.lookup(name)
	return value
}

func (e Env) lookup(name string) (value string, ok bool) {
	for _, kv := range e.Environ {
		if k, v, found := strings.Cut(kv, "="); found && k == name {
			value, ok = v, true
		}
	}
	return value, ok
}

// General exit codes. Commands that wait for a rollout define more.
const (
	exitError = 1
	// exitUsage indicates an invalid command line. With --detailed-exitcode, it indicates only
	// differences.
	exitUsage = 2
)

// Run executes a command line, excluding the program name, and returns the exit code: 0 for
// success, 1 for an error, 2 for a usage error, or 3 to 5 for an unsuccessful rollout. Cancel ctx
// to stop the command. Run returns only after everything it started has stopped.
func Run(ctx context.Context, args []string, env Env) int {
	a := &app{Env: env, args: args, process: restart.Inherit(env.Getenv)}
	root := a.root()
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		a.addCompletions(root) // cobra stores those of flags in a global map, which nothing frees
	}
	root.SetArgs(args)
	root.SetIn(env.Stdin)
	root.SetOut(env.Stdout)
	root.SetErr(env.Stderr)
	err := root.ExecuteContext(ctx)
	code := a.report(err)
	if err != nil {
		a.process.Report(err)
	}
	return code
}

// app holds the environment and global flags of one invocation.
type app struct {
	Env
	args      []string // unparsed command line
	apiURL    string
	tokenFile string
	context   string
	process   *restart.Process
	json      bool
	verbose   bool
	now       bool

	command *cobra.Command // nil until it runs
	// impliedArgs holds the arguments that the command has chosen itself, for repeating it.
	impliedArgs []string
	// shownPlan holds the flag that limits a repeated apply to the plan that this one has printed.
	shownPlan []string
	// readStdin means that the command has consumed its standard input.
	readStdin bool
	// undoID is what gdn undo takes to undo the command's publication. It is empty until there is one.
	undoID string
	// restartNotes holds the warnings of the last restart, which a command with several does not repeat.
	restartNotes []string
	// scoped is set if the command publishes only selected zones.
	scoped bool

	// detailed selects the output of -v for plans and results, but not for trials.
	detailed bool
	// reviewed is the plan that the command publishes, if it has read one.
	reviewed *api.Plan
	// inDoubt means that requests may fail under that plan. See awaitVisitors.
	inDoubt bool
	// editsShown and warningsShown mean that the output already has these parts of the change.
	editsShown, warningsShown bool
	// alternatives holds the ways on from a refusal that follow its own hint.
	alternatives []string
}

func (a *app) root() *cobra.Command {
	root := group("gdn", "Configure and run a fleet of DNS and HTTP edge nodes")
	root.Long = root.Short + `.

To serve a first site, run gdn standalone, and then gdn site add HOST --origin URL --now.

To publish edits and take them back:

  gdn ... --now           check one edit against real traffic, and publish it alone
  gdn apply --safe        do that for all the edits that were saved without --now
  gdn ... --accept=ID     publish although that has the effect with this ID
  gdn undo                undo your last change, in whatever state it is`
	section := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, cmd := range commands {
			cmd.GroupID = title
		}
		root.AddCommand(commands...)
	}
	section("Everyday commands", a.standaloneCommand(), a.siteCommand(), a.zoneCommand(), a.recordCommand(), a.rulesCommand(), a.planCommand(),
		a.applyCommand(), a.undoCommand(), a.statusCommand(), a.doctorCommand(), a.historyCommand(), a.consoleCommand())
	section("More for zones and DNS", a.settingsCommand(), a.checkCommand(), a.dnssecCommand(), a.tsigCommand(), a.exportAllCommand(), a.syncCommand(), a.diffCommand())
	section("More for the proxy", a.listCommand(), a.poolCommand(), a.balancerCommand(),
		a.cacheCommand(), a.purgeCommand(), a.tlsCommand(), a.functionCommand(), a.eventsCommand())
	section("Run other servers", a.devCommand(), a.serveCommand(), a.edgeCommand(), a.restartCommand(), a.healthCommand(), a.bridgeCommand())
	section("Manage the fleet", a.nodeCommand(), a.joinTokenCommand(), a.joinCommand(), a.clusterCommand(), a.keysCommand())
	section("Choose a control plane", a.loginCommand(), a.logoutCommand(), a.contextCommand())
	section("Manage access", a.workspaceCommand(), a.userCommand(), a.memberCommand(), a.invitationCommand(), a.tokenCommand(), a.accessCommand(),
		a.reviewCommand(), a.originGrantCommand(), a.auditCommand())
	section("Maintain the database", a.migrateCommand(), a.backupCommand(), a.restoreCommand(), a.recoverCommand())
	section("Advanced publishing and other ways to undo", a.changeCommand(), a.rolloutCommand(), a.rollbackCommand(), a.discardCommand())
	root.AddCommand(a.versionCommand())
	root.Version = versionLine()
	root.SetVersionTemplate("{{.Version}}\n")
	root.Flags().Bool("version", false, "print the version of this build")
	addSynonyms(root)
	addArgumentForms(root)
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetFlagErrorFunc(flagError)
	root.SetHelpCommand(helpCommand())
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), "{{if .HasAvailableSubCommands}}\n  {{.CommandPath}} [command]{{end}}",
		"{{if and .HasAvailableSubCommands (not .Annotations."+onlyGroups+")}}\n  {{.CommandPath}} COMMAND{{end}}", 1))
	listAdvancedFlagsLast(root)
	flags := root.PersistentFlags()
	flags.StringVar(&a.apiURL, "api-url", "", "control plane's `URL` (default $GUARDYN_API_URL, the context, or "+defaultAPIURL+")")
	flags.StringVar(&a.tokenFile, "token-file", "", "`FILE` that holds the token (default: the token in $GUARDYN_TOKEN)")
	flags.StringVar(&a.context, "context", "", "`NAME` of a context from gdn login (default $GUARDYN_CONTEXT, or the current context)")
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		a.command = cmd
		if cmd.Name() == "completion" || cmd.Name() == "help" || cmd.HasParent() && cmd.Parent().Name() == "completion" || strings.HasPrefix(cmd.Name(), "__") {
			return nil
		}
		return a.checkEnviron()
	}
	return root
}

// onlyGroups annotates a command whose usage line already shows that it requires a subcommand.
const onlyGroups = "onlyGroups"

// group returns a parent command. A missing or unknown subcommand is a usage error.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:                   use + " COMMAND",
		Short:                 short,
		Args:                  cobra.ArbitraryArgs,
		Annotations:           map[string]string{onlyGroups: "yes"},
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				cmd.SetOut(cmd.ErrOrStderr())
				_ = cmd.Help()
				return usagef(cmd, "%s needs a command", cmd.CommandPath())
			}
			return unknownCommand(cmd, args[0])
		},
	}
	cmd.SuggestionsMinimumDistance = 2
	cmd.AddCommand(commands...)
	return cmd
}

func unknownCommand(cmd *cobra.Command, name string) error {
	err := usagef(cmd, "unknown command %q for %s", name, cmd.CommandPath())
	if name == "ls" && !cmd.HasParent() { // the closest name is gdn list, which manages the lists of rules
		err.hint = "did you mean gdn zone ls or gdn site ls?"
	} else if (name == "logs" || name == "log") && !cmd.HasParent() { // the closest name is gdn login
		err.hint = "gdn events ZONE lists failed and blocked requests, and a server's --access-log records all of them"
	} else if (name == "freeze" || name == "resume") && !cmd.HasParent() {
		err.hint = "did you mean gdn change " + name + "?"
	} else if near := cmd.SuggestionsFor(name); len(near) > 0 {
		err.hint = "did you mean " + cmd.CommandPath() + " " + near[0] + "?"
	} else if cmd.HasParent() && cmd.HasAvailableSubCommands() {
		var names []string
		for _, c := range cmd.Commands() {
			if c.IsAvailableCommand() {
				names = append(names, c.Name())
			}
		}
		slices.Sort(names)
		err.hint = cmd.CommandPath() + " has these commands: " + join(names)
	}
	return err
}

// helpCommand returns the help command, which treats an unknown command name as a usage error.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:                   "help [COMMAND]...",
		Short:                 "Show help for a command",
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			found, rest, err := cmd.Root().Find(args)
			if err != nil {
				return usagef(cmd, "%s", err)
			}
			if len(rest) > 0 {
				return unknownCommand(found, rest[0])
			}
			found.InitDefaultHelpFlag()
			return found.Help()
		},
	}
}

// flagError converts a flag parsing error to a usage error that describes the expected format.
func flagError(cmd *cobra.Command, err error) error {
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return usagef(cmd, "%s", err)
	}
	what := invalid.Unwrap().Error()
	switch invalid.GetFlag().Value.Type() {
	case "DURATION":
		what = "write a number with its unit, as in 90s or 1h30m"
	case "int":
		what = "write a whole number"
	}
	return usagef(cmd, "--%s %q: %s", invalid.GetFlag().Name, invalid.GetValue(), what)
}

// args returns a validator that requires between least and most arguments. A negative most means no
// upper limit.
func args(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return usagef(cmd, "%s: missing argument", cmd.CommandPath())
		case most >= 0 && len(args) > most:
			return usagef(cmd, "%s: unexpected argument %q", cmd.CommandPath(), args[most])
		}
		return nil
	}
}

// jsonFlag adds the --json flag to cmd.
func (a *app) jsonFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.json, "json", false, "print output and errors as JSON")
	return cmd
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/launcher"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/restart"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/internal/text/duration"
)

const (
	defaultStateDir = "./guardyn-node"
	// maxStopTime limits the shutdown delay and the drain timeout.
	maxStopTime = 24 * time.Hour
)

func (a *app) restartCommand() *cobra.Command {
	var updateEnv bool
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "restart [DIR]",
		Short: "Restart or upgrade a server on this machine without dropping connections",
		Long: `Replace a running gdn edge or gdn standalone with a new process, without dropping connections.
DIR is its state directory or data directory, and is found if omitted.

The new process runs the binary that is now installed, with the same arguments. It inherits the
listening sockets while the old process finishes its requests. The command returns once the new
process is serving. If that process fails to start, the old one continues.

Before the handover, the command names the live sites that the new settings do not allow. On a
terminal, it then asks whether to go on.

A standalone server reads its settings.env again. The flags below replace a setting there, so give
the whole list. Under systemd, the command refuses to change a setting that the service has: edit its
file in /etc/guardyn, and run systemctl reload instead. A container must be recreated.`,
		Example: "  gdn restart --allow-origins 127.0.0.1,10.0.0.9",
		Args:    args(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := a.localServerDir(args)
			if err != nil {
				return explainLocalServer(err)
			}
			var change restart.Change
			if change.Set, err = a.requestedSettings(cmd); err != nil {
				return err
			}
			if updateEnv {
				change.Environ = a.Environ
			}
			pid, err := a.restartServer(cmd.Context(), dir, change)
			switch {
			case err != nil:
				return err
			case a.json:
				return a.printJSON(map[string]int{"pid": pid})
			}
			a.printf("process %d is serving; the old process exits when its connections end\n", pid)
			if change.Set[envAllowedOrigins] != "" || change.Set[envAllowedFiles] != "" {
				a.printf("any other nodes have their own lists; to update one, run gdn join there\n")
			}
			return nil
		},
	})
	cmd.Flags().BoolVar(&updateEnv, "update-env", false, "give the new process this command's environment variables instead of the old ones")
	for _, f := range standaloneFlags {
		if launcher.RestartFlags[f.variable] != "" {
			cmd.Flags().String(f.name, "", f.usage)
		}
	}
	addUpLists(cmd)
	return cmd
}

// requestedSettings returns the settings in the flags of gdn restart.
func (a *app) requestedSettings(cmd *cobra.Command) (map[string]string, error) {
	set := flagSettings(cmd)
	if set[envVisitors] == "on" {
		set[envVisitors] = "" // earlier releases refuse the line
	}
	if set[envAllowedFiles] == "" {
		return set, nil
	}
	// The server has another working directory.
	roots, err := a.allowedFiles(set[envAllowedFiles])
	set[envAllowedFiles] = strings.Join(roots, ",")
	return set, err
}

// restartServer shows what a restart would break, and then replaces the server in dir.
func (a *app) restartServer(ctx context.Context, dir string, change restart.Change) (pid int, _ error) {
	if len(change.Set) > 0 { // any other server would ignore them
		server, err := edgehost.Describe(ctx, dir)
		if err != nil {
			return 0, explainLocalServer(err)
		}
		if !server.Standalone {
			return 0, hint(errors.New("only a standalone server takes settings from gdn restart"),
				"run gdn join to take the fleet's settings, or edit the node's environment file")
		}
	}
	if value, set := change.Set[envVisitors]; set && value == "" && isClosedToVisitors(dir) {
		if err := a.checkRecovered(ctx, dir); err != nil {
			return 0, err
		}
	}
	started := launcherOf(ctx, dir)
	if err := a.checkLasting(started, change); err != nil {
		return 0, err
	}
	change.Confirm = func(notes []string, result []byte) bool {
		for _, note := range notes {
			if !slices.Contains(a.restartNotes, note) {
				a.notef("warning: %s\n", note)
			}
		}
		a.restartNotes = notes
		var check edgehost.SettingsCheck
		if json.Unmarshal(result, &check) != nil {
			a.notef("note: the live sites were not tested against the settings of the other release\n")
		}
		a.warnOfRefusedSites(check, started.Advise)
		return check.Total == 0 || !a.interactive() || a.prompter(ctx)("Restart with these settings?")
	}
	pid, err := restart.Request(ctx, dir, change)
	return pid, explainLocalServer(err)
}

func allowByJoin(variable, value string) string {
	return "run " + variable + "=" + value + " gdn join"
}

func (a *app) warnOfRefusedSites(check edgehost.SettingsCheck, advise func(variable, value string) string) {
	if check.Total == 0 {
		return
	}
	a.notef("warning: these settings break %s:\n", count(check.Total, "live site"))
	for _, site := range check.Refused {
		a.notef("  ✗ %s: %s\n", site.Host, strings.Join(site.Causes, "; "))
	}
	if more := check.Total - len(check.Refused); more > 0 {
		a.notef("  and %d more\n", more)
	}
	for _, way := range waysToAllow(check, advise) {
		a.notef("  %s\n", way)
	}
	if check.RunningOrigins != "" {
		a.notef("  to restore the previous ranges, %s\n", advise(envAllowedOrigins, check.RunningOrigins))
	}
	if check.RunningFiles != "" {
		a.notef("  to restore the previous directories, %s\n", advise(envAllowedFiles, check.RunningFiles))
	}
}

// waysToAllow returns the advice for each allow-list that refuses a site.
func waysToAllow(check edgehost.SettingsCheck, advise func(variable, value string) string) (ways []string) {
	if check.Origins != "" {
		ways = append(ways, "if you trust those origins, "+advise(envAllowedOrigins, check.Origins))
	}
	if check.Files != "" {
		ways = append(ways, "if sites may use those directories, "+advise(envAllowedFiles, check.Files))
	}
	return ways
}

// explainLocalServer adds a hint if err is a failure to reach a server through its directory.
func explainLocalServer(err error) error {
	switch {
	case errors.Is(err, restart.ErrNotRunning):
		return hint(err, "start the server, or pass its directory: the %s of gdn edge, or the --data of gdn standalone", envStateDir)
	case errors.Is(err, fs.ErrPermission):
		return hint(err, "run the command as root or as the server's user")
	}
	return err
}

// runServer runs a server that gdn restart can replace.
func (a *app) runServer(ctx context.Context, node edgehost.EdgeConfig, cfg restart.Config) (err error) {
	if cfg.Proposal, err = edgehost.Proposal(node); err != nil {
		return err
	}
	if cfg.ShutdownDelay, err = a.stopTime(envShutdownDelay, 0); err != nil {
		return err
	}
	if cfg.DrainTimeout, err = a.stopTime(envDrainTimeout, time.Second); err != nil {
		return err
	}
	cfg.Logger = a.logger()
	if err = a.process.Run(ctx, cfg); errors.Is(err, durable.ErrLocked) {
		return hint(err, "to replace the running process, use gdn restart %s", remedy.Quote(cfg.Dir))
	}
	return err
}

// stopTime reads a duration from a variable. It returns zero if the variable is not set.
func (a *app) stopTime(variable string, least time.Duration) (time.Duration, error) {
	text := a.Getenv(variable)
	if text == "" {
		return 0, nil
	}
	d, err := duration.Parse(text)
	if err != nil || d < least || d > maxStopTime {
		return 0, fmt.Errorf("%s must be a duration between %s and 24h, such as 30s; got %q", variable, least, text)
	}
	return d, nil
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/restart"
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
		Use:   "restart DIR",
		Short: "Restart or upgrade a server on this machine without dropping connections",
		Long: `Replace a running gdn edge or gdn standalone with a new process, without dropping connections.
DIR is its state directory or data directory.

The new process runs the binary that is now installed, with the same arguments. It inherits the
listening sockets while the old process finishes its requests. The command returns once the new
process is serving. If that process fails to start, the old one continues.

With the packaged systemd units, run systemctl reload instead.`,
		Args: args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var environ []string
			if updateEnv {
				environ = a.Environ
			}
			pid, err := restart.Request(cmd.Context(), args[0], environ)
			switch {
			case err != nil:
				return explainLocalServer(err)
			case a.json:
				return a.printJSON(map[string]int{"pid": pid})
			}
			a.printf("process %d is serving; the old process exits when its connections end\n", pid)
			return nil
		},
	})
	cmd.Flags().BoolVar(&updateEnv, "update-env", false, "give the new process this command's environment variables instead of the old ones")
	return cmd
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
func (a *app) runServer(ctx context.Context, cfg restart.Config) (err error) {
	if cfg.ShutdownDelay, err = a.stopTime(envShutdownDelay, 0); err != nil {
		return err
	}
	if cfg.DrainTimeout, err = a.stopTime(envDrainTimeout, time.Second); err != nil {
		return err
	}
	cfg.Logger = a.logger()
	if err = a.process.Run(ctx, cfg); errors.Is(err, durable.ErrLocked) {
		return hint(err, "to replace the running process, use gdn restart %s", cfg.Dir)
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

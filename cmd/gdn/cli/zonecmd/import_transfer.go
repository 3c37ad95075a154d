package zonecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/nameserver"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

// maxKeyFile is the size limit for a TSIG key file, in bytes.
const maxKeyFile = 64 << 10

// transferFlags are the flags of gdn zone import --axfr.
type transferFlags struct {
	address, keyFile string
	timeout          time.Duration
}

func (f *transferFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.Var((*serverValue)(&f.address), "axfr", "transfer the zone from the name server at `HOST[:PORT]`")
	flags.StringVar(&f.keyFile, "tsig-key-file", "", "`FILE` that holds the TSIG key for --axfr (default: the key in $"+cmdutil.EnvTSIGKey+")")
	flags.Var(cmdutil.DurationFlag(&f.timeout, 30*time.Second), "timeout", "how long --axfr waits for each message")
	cmd.Args = func(cmd *cobra.Command, given []string) error {
		switch {
		case f.address != "" && len(given) == 2:
			return cmdutil.Usagef(cmd, "pass either a file or --axfr, not both")
		case f.timeout <= 0:
			return cmdutil.Usagef(cmd, "--timeout must be positive")
		case f.address != "":
			return cmdutil.Args(1, 1)(cmd, given)
		case flags.Changed("tsig-key-file") || flags.Changed("timeout"):
			return cmdutil.Usagef(cmd, "--tsig-key-file and --timeout need --axfr")
		}
		return cmdutil.Args(2, 2)(cmd, given)
	}
}

func (a *Commands) transferZone(ctx context.Context, c *client.Client, name string, f transferFlags) (*zoneimport.Source, error) {
	key, err := a.tsigKey(f.keyFile)
	if err != nil {
		return nil, err
	}
	apex, err := zoneApex(ctx, c, name)
	if err != nil {
		return nil, err
	}
	line := a.NewProgressLine()
	defer line.Done()
	src, err := nameserver.Transfer{
		Address: f.address, Zone: apex, Key: key, Timeout: f.timeout, MaxBytes: maxZoneFile,
		Progress: func(records int) { line.Show("%s: %s received", f.address, cmdutil.Count(records, "record")) },
	}.Run(ctx)
	return src, withFix(err)
}

// tsigKey returns the key from the file or the environment, or nil if there is none.
func (a *Commands) tsigKey(path string) (*nameserver.Key, error) {
	text, source := a.Getenv(cmdutil.EnvTSIGKey), cmdutil.EnvTSIGKey
	if path != "" {
		data, name, err := a.ReadLines(path, maxKeyFile)
		if err != nil {
			return nil, fmt.Errorf("TSIG key file: %w", err)
		}
		text, source = string(data), name
	} else if text == "" {
		return nil, nil
	}
	key, err := nameserver.ParseKey(text)
	if err != nil {
		return nil, fmt.Errorf("TSIG key in %s: %w", source, err)
	}
	return key, nil
}

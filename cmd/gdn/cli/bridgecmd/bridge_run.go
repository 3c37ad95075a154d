package bridgecmd

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	member "github.com/guardyn-edge/guardyn/bridge/host"
	datapath "github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/bridgehost"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
	"github.com/guardyn-edge/guardyn/internal/sys/sqlconn"
)

// bridgeCloseTimeout is longer than any shutdown_timeout that a document can set.
const bridgeCloseTimeout = document.MaxTimeout + host.StopTimeout

func (a *Commands) bridgeRunCommand() *cobra.Command {
	var cfg bridgehost.BridgeConfig
	var initial, baseline string
	cmd := &cobra.Command{
		Use:   "bridge --source URL",
		Short: "Run a bridge that routes messages between MQTT, NATS and HTTP",
		Long: `Run a member of a bridge that routes messages between MQTT, NATS and HTTP. Routes are defined in a
document loaded from the configuration source. The flags apply only to this process.

  source          file:PATH, postgres://USER@HOST/DATABASE or dynamodb:TABLE
  rollout store   sqlite:PATH, postgres://…, dynamodb:TABLE or memory:; shared by a coordinated cohort
  lease store     the same URL forms; shared by a cluster that has exclusive sessions

dynamodb:TABLE accepts ?region=NAME and ?endpoint=URL, and otherwise uses the standard AWS
configuration. Pass URLs that contain passwords in the environment:
` + cmdutil.EnvBridgeSource + `, ` + cmdutil.EnvBridgeRollouts + ` and ` + cmdutil.EnvBridgeLeases + `.

Set the admin API token with ` + cmdutil.EnvBridgeToken + ` or --token-file. Without a token, the admin API
cannot change anything. See docs/guide/bridge.md to choose a deployment mode.`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg.Source = a.Setting(cfg.Source, cmdutil.EnvBridgeSource, "")
			cfg.RolloutStore = a.Setting(cfg.RolloutStore, cmdutil.EnvBridgeRollouts, "")
			cfg.LeaseStore = a.Setting(cfg.LeaseStore, cmdutil.EnvBridgeLeases, "")
			if cfg.Source == "" {
				return cmdutil.Usagef(cmd, "gdn bridge needs --source")
			}
			cfg.Cohort, cfg.Baseline = cmp.Or(cfg.Cohort, cfg.Name), document.Digest(baseline)
			cfg.Token = a.Getenv(cmdutil.EnvBridgeToken)
			if a.TokenFile != "" {
				var err error
				if cfg.Token, err = a.FileToken(); err != nil {
					return err
				}
			}
			if initial != "" {
				data, _, err := a.readDocument(initial, func(data []byte) (*document.Document, error) {
					if d, err := cfg.ParseInitial(data); err == nil {
						return d, nil
					}
					return document.Parse(data) // StartBridge reports problems with the flags
				})
				if err != nil {
					return err
				}
				cfg.Initial = data
			}
			cfg.LogLevel = new(slog.LevelVar)
			cfg.Logger = slog.New(slog.NewTextHandler(a.Stderr, &slog.HandlerOptions{Level: cfg.LogLevel}))
			setBridgeRunner(&cfg)
			return runBridge(cmd.Context(), cfg)
		},
	}
	f := cmd.Flags()
	f.StringVar(&cfg.Source, "source", "", "`URL` of the bridge configuration source (default $"+cmdutil.EnvBridgeSource+")")
	f.StringVar(&cfg.Member, "member-id", "", "this member's `ID` in the document's member list; "+
		"must stay the same across restarts")
	f.StringVar(&cfg.RolloutStore, "rollout-store", "", "`URL` of the rollout store (default $"+cmdutil.EnvBridgeRollouts+")")
	f.StringVar(&cfg.LeaseStore, "lease-store", "", "`URL` of the lease store (default $"+cmdutil.EnvBridgeLeases+")")
	f.StringVar(&cfg.Name, "name", "bridge", "bridge `NAME`, which identifies its document and leases in shared stores")
	f.StringVar(&cfg.Cohort, "cohort", "", "cohort `NAME` in the rollout store; changing it starts a new cohort "+
		"(default: --name)")
	f.StringVar(&cfg.Listen, "listen", localhost.Default("127.0.0.1:9190"), "listen `ADDRESS` of the admin API (configuration, health and metrics)")
	f.StringVar(&cfg.StateDir, "state-dir", "./guardyn-bridge", "`DIRECTORY` for the subscriptions of durable "+
		"sessions, the current and previous configuration, and dead letters without another destination")
	f.StringVar(&cfg.SecretsDir, "secrets-dir", ".", "base `DIRECTORY` for relative file paths in the document")
	f.StringVar(&initial, "initial", "", "create the document from `FILE`, at version 1, when the source has none")
	f.StringVar(&baseline, "baseline-digest", "", "`DIGEST` of the cohort's initial document, from gdn bridge validate")
	return cmd
}

// setBridgeRunner gives cfg the data path that runs the bridge's sessions and routes.
func setBridgeRunner(cfg *bridgehost.BridgeConfig) {
	var runner *datapath.Runner // created before the admin API listens
	cfg.Runner = func(p bridgehost.BridgeParts) bridge.Runner {
		runner = datapath.New(datapath.Options{
			Member: p.Member, Origin: p.Name, Home: p.Home, StateDir: p.StateDir,
			Secrets: session.Secrets(p.SecretsDir), Leases: p.Leases, Logger: p.Logger,
		})
		return runner
	}
	cfg.Checker = func() bridge.Checker { return runner }
	cfg.Resend = func(ctx context.Context, letter []byte) error { return runner.Resend(ctx, letter) }
}

// bridgeStoreError adds a hint to a failed database connection.
func bridgeStoreError(err error) error {
	if _, ok := errors.AsType[*sqlconn.ConnectError](err); ok {
		return cmdutil.Hint(err, "check that PostgreSQL is running, and check the URLs in the flags or in %s, %s and %s",
			cmdutil.EnvBridgeSource, cmdutil.EnvBridgeRollouts, cmdutil.EnvBridgeLeases)
	}
	return err
}

func runBridge(ctx context.Context, cfg bridgehost.BridgeConfig) error {
	b, err := bridgehost.StartBridge(ctx, cfg)
	if err != nil {
		return bridgeStoreError(err)
	}
	cfg.Logger.Info("bridge admin API is listening", "control", b.Addr())
	ended := make(chan struct{})
	go func() {
		_ = b.Wait() // Close returns the same error
		close(ended)
	}()
	select {
	case <-ended:
	case <-ctx.Done():
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), bridgeCloseTimeout)
	defer cancel()
	err = b.Close(closing)
	<-ended
	if errors.Is(err, member.ErrReplace) {
		return cmdutil.Hint(err, "restart the bridge; it will wait until the source has a document")
	}
	return err
}

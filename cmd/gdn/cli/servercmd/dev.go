package servercmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/devfleet"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// devFlags are the flags of gdn dev.
type devFlags struct {
	devfleet.Addresses
	data string
}

func (a *Commands) DevCommand() *cobra.Command {
	var f devFlags
	var resolvers, files string
	var sites nodeSiteFlags
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a local demo fleet for evaluation and development",
		Long: `Run a local demo fleet: a control plane on SQLite, two edge nodes and two demo origins. They run in
one process and listen only on loopback addresses. It starts without a published version.

The first start creates a workspace, an operator, a signing key, an age identity and node tokens in
the data directory. Once the fleet is ready, load its addresses and token into your shell:

  . DIR/dev.env

DIR/pool.yaml defines a pool of the demo origins for gdn pool set. DIR/demo.pem and DIR/demo.key are
a certificate and key for gdn tls add. The certificate covers the zones of the guides, such as
example.com, example.net and example.org, and their direct subdomains.
DIR/ca.pem is its CA certificate, for curl --cacert. The CA's key is discarded. The certificate is
valid for 30 days and is replaced at startup if fewer than 15 remain. Run gdn tls add again after that.

The demo origins serve these paths:

` + devfleet.OriginHelp + `

Send the POST requests directly to an origin, not through a node. Use port 0 to pick a free port;
dev.env records the actual addresses. Unlike gdn serve and gdn edge, gdn dev allows loopback origins
by default.`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			for _, l := range f.addresses() {
				if err := cmdutil.CheckLoopback(*l.value); err != nil {
					return cmdutil.Usagef(cmd, "--%s: %s", l.flag, err)
				}
			}
			if f.AliasResolvers, err = a.AliasResolvers(resolvers); err != nil {
				return err
			}
			if f.AllowedFiles, err = a.allowedFiles(files); err != nil {
				return err
			}
			if f.Sites, err = a.nodeSites(sites); err != nil {
				return err
			}
			return a.dev(cmd.Context(), f)
		},
	}
	cmd.Flags().StringVar(&f.data, "data", "./guardyn-dev", "store all data in `DIR`")
	cmd.Flags().StringVar(&resolvers, "alias-resolvers", "", cmdutil.AliasResolversUsage+" ($"+cmdutil.EnvAliasResolvers+")")
	cmd.Flags().StringVar(&files, "allow-files", "", allowFilesUsage+" ($"+cmdutil.EnvAllowedFiles+")")
	sites.add(cmd)
	for _, l := range f.addresses() {
		cmd.Flags().StringVar(l.value, l.flag, localhost.Default(l.fallback), "`HOST:PORT` of "+l.what)
	}
	return cmd
}

type devAddress struct {
	value                *string
	flag, fallback, what string
}

// addresses lists every address that gdn dev listens on.
func (f *devFlags) addresses() []devAddress {
	list := []devAddress{
		{&f.API, "api", "127.0.0.1:8080", "the control plane"},
		{&f.Origins[0], "demo-origin", "127.0.0.1:8090", "demo origin 1"},
		{&f.Origins[1], "demo-origin2", "127.0.0.1:8091", "demo origin 2"},
	}
	for i := range f.Nodes {
		n, name := &f.Nodes[i], fmt.Sprintf("node%d", i+1)
		list = append(list,
			devAddress{&n.DNS, name + "-dns", fmt.Sprintf("127.0.0.1:%d", 5301+i), name + "'s DNS, UDP and TCP"},
			devAddress{&n.HTTP, name + "-http", fmt.Sprintf("127.0.0.1:%d", 8081+i), name + "'s HTTP"},
			devAddress{&n.HTTPS, name + "-https", fmt.Sprintf("127.0.0.1:%d", 8441+i), name + "'s HTTPS"},
			devAddress{&n.Admin, name + "-admin", fmt.Sprintf("127.0.0.1:%d", 9091+i), name + "'s health and metrics"},
		)
	}
	return list
}

// dev runs the fleet until ctx is done.
func (a *Commands) dev(ctx context.Context, f devFlags) (err error) {
	dir, err := durable.Open(f.data)
	if errors.Is(err, durable.ErrLocked) {
		return cmdutil.Hint(fmt.Errorf("another gdn dev is using %s", f.data), "stop it, or choose another --data")
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	// Remove the previous run's files so that scripts do not read stale addresses.
	if err := devfleet.RemoveRunFiles(dir); err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(dir.Path(), "dev.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()

	fleet, err := devfleet.Start(ctx, dir, f.Addresses, log)
	if err != nil {
		if ctx.Err() != nil {
			return nil // stopped before it was ready
		}
		if errors.Is(err, syscall.EADDRINUSE) {
			return cmdutil.Hint(err, "the address is in use; choose another address (gdn dev --help), or port 0 to pick a free port")
		}
		return cmdutil.Hint(err, "see %s for details", log.Name())
	}
	if err := fleet.WriteRunFiles(dir); err != nil {
		return errors.Join(err, fleet.Close(ctx))
	}
	fmt.Fprint(a.Stdout, safetext.TerminalLines(devfleet.Banner(fleet, dir.Path())))
	err = waitAndClose(ctx, fleet.Parts()...)
	a.Printf("stopped\n")
	return errors.Join(err, devfleet.RemoveRunFiles(dir))
}

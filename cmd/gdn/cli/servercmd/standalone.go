package servercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/datadir"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/standalone"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
	"github.com/guardyn-edge/guardyn/seal"
)

// publicAPIListen is the default of --api if --api-host is set.
const publicAPIListen = ":7080"

// standaloneFlags lists the flags that override a variable of gdn serve or gdn edge. The default
// ports avoid 8080 and 9090, which an origin or Prometheus on the same machine often uses.
var standaloneFlags = []struct{ name, variable, fallback, usage string }{
	{"acme-email", "GUARDYN_ACME_EMAIL", "", "enable automatic certificates with this contact `EMAIL`, and accept the CA's terms"},
	{"acme-directory", "GUARDYN_ACME_DIRECTORY", "", "directory `URL` of a CA other than Let's Encrypt"},
	{"alias-resolvers", cmdutil.EnvAliasResolvers, "", cmdutil.AliasResolversUsage},
	{"allow-origins", cmdutil.EnvAllowedOrigins, "", "comma-separated private or loopback `RANGES` that origins may use"},
	{"allow-files", cmdutil.EnvAllowedFiles, "", allowFilesUsage},
	{"access-log", cmdutil.EnvAccessLog, "", accessLogUsage},
	{"access-log-format", cmdutil.EnvLogFormat, "", logFormatUsage},
	{"default-site", cmdutil.EnvDefaultSite, "", defaultSiteUsage},
	{"site-ports", cmdutil.EnvSitePorts, "", sitePortsUsage},
	{"http", cmdutil.EnvHTTPListen, ":80", "`HOST:PORT` for HTTP"},
	{"https", cmdutil.EnvHTTPSListen, ":443", "`HOST:PORT` for HTTPS, or off"},
	{"proxy-protocol-from", cmdutil.EnvProxyProtocol, "", "comma-separated `RANGES` of load balancers that must send a PROXY header"},
	{"dns", cmdutil.EnvDNSListen, edgehost.Off, "`HOST:PORT` for authoritative DNS, such as :53"},
	{"name-servers", cmdutil.EnvNameServers, "", "comma-separated `NAMES` of the name servers that new and imported zones get"},
	{"addresses", cmdutil.EnvEdgeAddresses, "", "comma-separated public `ADDRESSES` that DNS returns for proxied names"},
	{"api", cmdutil.EnvListen, "127.0.0.1:7080", "`HOST:PORT` for the API"},
	{"api-host", cmdutil.EnvAPIHost, "", "serve the API and console at this `NAME` with an automatic certificate, by default on " + publicAPIListen},
	{"control-url", cmdutil.EnvControlURL, "", "run only the node, with the control plane at `URL` that has this server's database"},
	{"visitors", cmdutil.EnvVisitors, "", "`STATE` of the ports for HTTP, HTTPS and DNS: on (the default), or off during a recovery"},
	{"admin", cmdutil.EnvAdminListen, defaultStandaloneAdmin, "`HOST:PORT` for the node's health checks and metrics"},
}

func (a *Commands) StandaloneCommand() *cobra.Command {
	var data, operator string
	var printEnv bool
	cmd := &cobra.Command{
		Use:   "standalone",
		Short: "Run a control plane and a node in one process",
		Long: `Run a control plane and an edge node in one process, for production use on one server.

The first start creates a SQLite database, the keys and an operator in the data directory. The server
is saved as the context "standalone", or under the name in --context. Other gdn commands that you run
as the same user then find it without any setup.

No certificate authority is contacted unless you set --acme-email or --acme-directory.

The variables of gdn serve and gdn edge also apply, and flags override them. Both are saved in
` + standalone.SettingsFile + ` in the data directory, so later starts need neither. An empty value clears a setting.
Without --data, the command starts the server in ` + defaultDataDir + `, or else the one in the context.`,
		Example: "  gdn standalone --data ./guardyn --acme-email ops@example.com",
		Args:    cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if data == "" {
				return cmdutil.Usagef(cmd, "--data must name a directory")
			}
			dir, err := a.standaloneDir(data, cmd.Flag("data").Changed)
			if err != nil {
				return err
			}
			if printEnv {
				return a.printControlEnviron(dir, a.givenSettings(cmd))
			}
			err = a.runStandalone(cmd.Context(), dir, operator, a.givenSettings(cmd))
			return explainSandbox(launcher.OfProcess(a.Getenv, dir), err)
		},
	}
	cmd.Flags().StringVar(&data, "data", defaultDataDir, "store all data in `DIR`")
	cmd.Flags().StringVar(&operator, "operator", "", "`EMAIL` of the first operator (default: that of --acme-email)")
	cmd.Flags().BoolVar(&printEnv, "print-control-env", false, "print the variables for gdn serve, including secrets, instead of starting")
	for _, f := range standaloneFlags {
		cmd.Flags().String(f.name, localhost.Default(f.fallback), f.usage+" ($"+f.variable+")")
	}
	addUpLists(cmd)
	return cmd
}

// setenv overrides a variable for this command only.
func (a *Commands) setenv(name, value string) {
	a.Environ = append(slices.Clip(a.Environ), name+"="+value)
}

func (a *Commands) runStandalone(ctx context.Context, dir, operator string, given map[string]string) error {
	for _, name := range []string{cmdutil.EnvDatabaseURL, cmdutil.EnvStateDir, cmdutil.EnvNodeToken} {
		if a.Getenv(name) != "" {
			return cmdutil.Hint(fmt.Errorf("%s is set, but gdn standalone stores everything in --data", name), "unset it, or use gdn serve and gdn edge")
		}
	}
	save, notes, err := a.loadSettings(dir, given)
	if err != nil {
		return err
	}
	save = sync.OnceFunc(save) // Start runs again after a failed restart
	existed := datadir.Exists(dir)
	if url := a.Getenv(cmdutil.EnvControlURL); url != "" {
		if _, err := client.New(url, "", nil); err != nil {
			return fmt.Errorf("%s: %w", cmdutil.EnvControlURL, err)
		}
		if !existed {
			return cmdutil.Hint(fmt.Errorf("%s is set, but %s holds no standalone server", cmdutil.EnvControlURL, dir), "to run a new node, use gdn join-token create")
		}
		a.Logger().Info("running only the node; the database in the data directory is not used", "control_plane", url)
	}
	secrets, err := standalone.Prepare(ctx, dir, cmp.Or(operator, a.acmeConfig().Email, "operator@guardyn.invalid"))
	if err != nil {
		return err
	}
	if !existed {
		a.Notef("created a new server in %s\n", dir)
	}
	cfg, err := a.standaloneConfig(dir, secrets)
	if err != nil {
		return err
	}
	cfg.Edge.Launcher = a.ownLauncher(dir, given)
	cfg.Control.AdviseSetting = cfg.Edge.Launcher.Advise
	var server *standalone.Server
	checkSettings := func(ctx context.Context) {
		a.warnOfRefusedSites(edgehost.CheckSettings(ctx, server.Edge, edgehost.SiteSettingsOf(cfg.Edge)), cfg.Edge.Launcher.Advise)
	}
	return a.runServer(ctx, cfg.Edge, restart.Config{
		Dir:   dir,
		Notes: notes,
		Start: func(ctx context.Context, o restart.Options) (_ restart.Server, err error) {
			if server, err = standalone.Start(ctx, cfg, o); err != nil {
				return nil, err
			}
			cfg.Previous = server
			save()
			logListening(cfg.Edge, server.Edge)
			if o.Replacing { // a first start may have to fetch its sites
				checkSettings(ctx)
			}
			return server, nil
		},
		Ready: func() {
			if !server.AwaitSites(ctx) {
				a.Notef("warning: the server is still loading its sites and certificates; gdn status shows when it has them\n")
			}
			checkSettings(ctx)
			a.announceStandalone(cfg, server)
		},
	})
}

// standaloneConfig uses the generated keys unless variables replace them, as in a key rotation.
func (a *Commands) standaloneConfig(dir string, secrets datadir.Secrets) (cfg standalone.Config, err error) {
	key, err := seal.ParseSigningKey(a.Setting("", cmdutil.EnvSigningKey, secrets.SigningKey))
	if err != nil {
		return cfg, fmt.Errorf("signing key: %w", err)
	}
	identity, err := age.ParseX25519Identity(secrets.SecretIdentity)
	if err != nil {
		return cfg, fmt.Errorf("the age identity in %s is invalid; restore secrets.json from a backup", dir)
	}
	for name, value := range map[string]string{
		cmdutil.EnvSigningKey: key.SecretHex(), cmdutil.EnvPublicKeys: key.Public().String(),
		cmdutil.EnvIdentities: identity.String(), cmdutil.EnvRecipient: identity.Recipient().String(),
	} {
		a.setenv(name, a.Setting("", name, value))
	}
	cfg.Dir, cfg.ControlURL = dir, a.Getenv(cmdutil.EnvControlURL)
	cfg.BackupDir, cfg.KnownSettings = a.Getenv(cmdutil.EnvBackupDir), cmdutil.ServerEnviron()
	if cfg.Control, err = a.controlConfig(); err != nil {
		return cfg, err
	}
	if cfg.Edge, err = a.edgeConfig(); err != nil {
		return cfg, err
	}
	switch visitors := a.Getenv(cmdutil.EnvVisitors); visitors {
	case edgehost.Off:
		cfg.Edge = edgehost.WithoutVisitors(cfg.Edge)
	case "", "on":
	default:
		return cfg, fmt.Errorf("--visitors or %s must be on or off, got %q", cmdutil.EnvVisitors, visitors)
	}
	cfg.Control.NodeSettings = map[string]string{}
	for _, name := range sharedVariables {
		cfg.Control.NodeSettings[name] = a.Getenv(name)
	}
	if !cfg.Edge.PublicKeys.Has(key.ID()) {
		return cfg, cmdutil.Hint(fmt.Errorf("%s does not include the server's signing key", cmdutil.EnvPublicKeys), "unset it, or add %s", key.Public())
	}
	if !cfg.Edge.SecretIdentities.Has(cfg.Control.SecretRecipient) {
		return cfg, cmdutil.Hint(fmt.Errorf("%s has no identity for %s", cmdutil.EnvIdentities, cmdutil.EnvRecipient), "set both variables or neither")
	}
	return cfg, nil
}

func (a *Commands) announceStandalone(cfg standalone.Config, s *standalone.Server) {
	if cfg.Dir != standalone.SystemDir {
		if err := a.SaveStandaloneContext(cfg.Dir); err != nil {
			a.Notef("warning: other gdn commands will not use this server: %s\n", err.Error())
		}
	}
	if outage := s.Outage(); outage != "" {
		a.Notef("warning: %s\n", outage)
		return
	}
	apiAddr := cfg.ControlURL
	switch {
	case s.Control == nil:
	case cfg.Control.APIHost != "":
		apiAddr = s.Control.URL()
	default:
		apiAddr = s.Control.Addr()
	}
	if s.Control != nil && cfg.Control.TLSCert+cfg.Control.APIHost == "" && cmdutil.CheckLoopback(s.Control.Addr()) != nil {
		a.Notef("warning: the API accepts tokens over plain HTTP on %s; pass --api-host, or set %s and %s\n", s.Control.Addr(), cmdutil.EnvTLSCert, cmdutil.EnvTLSKey)
	}
	certificates := "automatic"
	if !cfg.Control.ACME.Enabled() {
		certificates = "manual; --acme-email enables automatic certificates"
	}
	a.Printf(strings.Repeat("%-14s%s\n", 6), "data", cfg.Dir, "http", s.HTTPAddr(), "https", cmp.Or(s.HTTPSAddr(), edgehost.Off),
		"dns", cmp.Or(s.DNSAddr(), edgehost.Off), "api", apiAddr, "certificates", certificates)
	if cfg.Edge.NoVisitors {
		a.Printf("\nReady. %s\n", closedToVisitors(cfg.Edge.Launcher))
		return
	}
	a.Printf("\nReady. To publish a site, run:\n\n  gdn site add HOST --origin URL --now\n")
}

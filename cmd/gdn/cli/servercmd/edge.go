package servercmd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/edge/perzone"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

func (a *Commands) EdgeCommand() *cobra.Command {
	var resolvers, files, accessLog, logFormat string
	var sites nodeSiteFlags
	cmd := &cobra.Command{
		Use:   "edge",
		Short: "Run an edge node that serves DNS and HTTP",
		Long: `Run an edge node that serves DNS and HTTP from the published snapshot. Configure it with these
environment variables:

  GUARDYN_API_URL              control plane URL (default ` + cmdutil.DefaultAPIURL + `)
  GUARDYN_API_TRUST            who issues that URL's certificate: system (default), or signing-key after gdn join
  GUARDYN_NODE_TOKEN           node token from gdn node add (or use --token-file)
  GUARDYN_CONFIG_PUBLIC_KEYS   comma-separated public keys trusted to sign snapshots
  GUARDYN_STATE_DIR            directory for the stored snapshot (default ./guardyn-node)
  GUARDYN_DNS_LISTEN           DNS listen address, for UDP and TCP, or off (default :53)
  GUARDYN_HTTP_LISTEN          HTTP listen address (default :80)
  GUARDYN_HTTPS_LISTEN         HTTPS listen address, such as :443 (default: disabled)
  GUARDYN_HTTP3_PORT           UDP port to advertise for HTTP/3, or off (default: the HTTPS port)
  GUARDYN_SECRET_IDENTITIES    age identities from gdn keys identity that decrypt TLS private keys:
                               a comma-separated list, or a file with one per line (default: none)
  GUARDYN_ADMIN_LISTEN         listen address for /healthz, /readyz and /metrics (default 127.0.0.1:9090)
  GUARDYN_EDGE_ADDRESSES       comma-separated IP addresses that proxied names resolve to
                               (default: none, so proxied names have no addresses)
  GUARDYN_ALLOWED_ORIGINS      private IP ranges allowed for origins (default: none)
  GUARDYN_ALLOWED_FILES        directories in which sites may serve files and use Unix sockets (default: none)
  GUARDYN_DEFAULT_SITE         the site that also serves unknown names and the bare address (default: none)
  GUARDYN_SITE_PORTS           URLs of sites that get a port of their own (default: none)
  GUARDYN_HTTP2                off limits HTTPS over TCP to HTTP/1.1 (default on)
  GUARDYN_PROXY_PROTOCOL_FROM  IP ranges of load balancers that must send a PROXY header (default: none)
  GUARDYN_MAX_CONNECTIONS      limit on HTTP and HTTPS connections, excluding tunnels (default 16384)
  GUARDYN_MAX_REQUESTS         limit on concurrent requests (default 8192)
  GUARDYN_MAX_ZONE_REQUESTS    the same for each zone (default: three quarters of the node's limit)
  GUARDYN_MAX_TUNNELS          limit on WebSockets, other upgrades and event streams (default 32768)
  GUARDYN_MAX_ZONE_TUNNELS     the same for each zone (default: three quarters of the node's limit)
  GUARDYN_MAX_HEADER_SIZE      limit on the size of a request's line and headers (default 64KiB)
  GUARDYN_DNS_RATE_LIMIT       UDP answers per second for one name and network, or 0 for no limit (default 200)
  GUARDYN_RATE_LIMIT_EXEMPT    resolver IP ranges exempt from DNS response rate limiting (default: none)
  GUARDYN_DNS_NSID             name server identifier for this node (RFC 5001; default: none)
  GUARDYN_DNS_VERSION_CLIENTS  client IP ranges allowed to query CHAOS TXT version.guardyn. (default: none)
  GUARDYN_ALIAS_RESOLVERS      up to 3 resolvers for external alias targets (default: /etc/resolv.conf)
  GUARDYN_CACHE_MEMORY         HTTP cache size: at least 4MiB, or 0 to disable caching (default 256MiB)
  GUARDYN_FUNCTION_MEMORY      total memory limit for concurrent function calls (default 1GiB)
  GUARDYN_BUFFER_DISK          disk space for buffered request and response bodies (default 16GiB)
  GUARDYN_ACCESS_LOG           stdout or a file to append access log records to (default: disabled)
  GUARDYN_ACCESS_LOG_FORMAT    json, or combined as in nginx and Apache (default json)
  GUARDYN_SHUTDOWN_DELAY       time to keep serving after SIGTERM while /readyz fails (default 0s)
  GUARDYN_DRAIN_TIMEOUT        time for open requests to finish (default 10s, or 1h after gdn restart)
  GUARDYN_METRICS_ZONES        comma-separated zones that get per-zone metrics, or all for the first
                               1,000 zones to receive traffic (default: none)
  GUARDYN_OTLP_ENDPOINT        base URL of an OpenTelemetry collector for rollout traces (see gdn serve)
                               and for requests sampled by a zone's trace_sampling setting`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if resolvers != "" {
				a.setenv(cmdutil.EnvAliasResolvers, resolvers)
			}
			if files != "" {
				a.setenv(cmdutil.EnvAllowedFiles, files)
			}
			a.setenv(cmdutil.EnvAccessLog, a.Setting(accessLog, cmdutil.EnvAccessLog, ""))
			a.setenv(cmdutil.EnvLogFormat, a.Setting(logFormat, cmdutil.EnvLogFormat, ""))
			a.setenv(cmdutil.EnvDefaultSite, a.Setting(sites.defaultSite, cmdutil.EnvDefaultSite, ""))
			a.setenv(cmdutil.EnvSitePorts, a.Setting(sites.ports, cmdutil.EnvSitePorts, ""))
			return a.runEdge(cmd.Context(), nil)
		},
	}
	cmd.Flags().StringVar(&resolvers, "alias-resolvers", "", cmdutil.AliasResolversUsage+" ($"+cmdutil.EnvAliasResolvers+")")
	cmd.Flags().StringVar(&files, "allow-files", "", allowFilesUsage+" ($"+cmdutil.EnvAllowedFiles+")")
	cmd.Flags().StringVar(&accessLog, "access-log", "", accessLogUsage+" ($"+cmdutil.EnvAccessLog+")")
	cmd.Flags().StringVar(&logFormat, "access-log-format", "", logFormatUsage+" ($"+cmdutil.EnvLogFormat+")")
	sites.add(cmd)
	addUpLists(cmd)
	return a.envFileFlag(cmd)
}

// runEdge runs a node until ctx is done. ready is that of restart.Config.
func (a *Commands) runEdge(ctx context.Context, ready func()) error {
	cfg, err := a.edgeConfig()
	token, tokenErr := a.nodeToken()
	if err := errors.Join(err, tokenErr); err != nil {
		return err
	}
	cfg.Launcher = launcher.OfProcess(a.Getenv, cfg.StateDir)
	err = a.runServer(ctx, cfg, restart.Config{
		Dir:   cfg.StateDir,
		Ready: ready,
		Start: func(ctx context.Context, o restart.Options) (restart.Server, error) {
			cfg.Token, cfg.Restart = token, o
			edge, err := edgehost.StartEdge(ctx, cfg)
			if err != nil {
				return nil, err
			}
			logListening(cfg, edge)
			a.warnOfRefusedSites(edgehost.CheckSettings(ctx, edge, edgehost.SiteSettingsOf(cfg)), cfg.Launcher.Advise)
			return edge, nil
		},
	})
	return explainSandbox(cfg.Launcher, err)
}

// trustSigningKey is the value of GUARDYN_API_TRUST for a node that connects to a node listener.
const trustSigningKey = "signing-key"

// pinsAPI parses GUARDYN_API_TRUST.
func (a *Commands) pinsAPI() (bool, error) {
	trust := a.Setting("", cmdutil.EnvAPITrust, "system")
	if trust != "system" && trust != trustSigningKey {
		return false, fmt.Errorf("%s must be system or %s, got %q", cmdutil.EnvAPITrust, trustSigningKey, trust)
	}
	return trust == trustSigningKey, nil
}

const (
	accessLogUsage = "append a line for each request to `FILE`, or to stdout"
	logFormatUsage = "`FORMAT` of the access log: json (the default), or combined as in nginx and Apache, which omits the host"
)

const allowFilesUsage = "comma-separated `DIRECTORIES` in which sites may serve files and use Unix sockets"

// allowedFiles parses the value of --allow-files or, if that is empty, of its variable. A directory
// need not exist yet, because its disk may be mounted later.
func (a *Commands) allowedFiles(flag string) (roots []string, _ error) {
	for _, text := range cmdutil.SplitList(a.Setting(flag, cmdutil.EnvAllowedFiles, "")) {
		root, err := filepath.Abs(text)
		if err == nil {
			root, err = filename.ParseDirectory(root)
		}
		if err != nil {
			return nil, fmt.Errorf("--allow-files or %s: %w", cmdutil.EnvAllowedFiles, err)
		}
		roots = append(roots, root)
	}
	return roots, nil
}

func logListening(cfg edgehost.EdgeConfig, edge *edgehost.Edge) {
	cfg.Logger.Info("edge node is listening",
		"dns", edge.DNSAddr(), "http", edge.HTTPAddr(), "https", edge.HTTPSAddr(), "admin", edge.AdminAddr())
	if len(cfg.ServiceAddresses) == 0 && edge.DNSAddr() != "" {
		cfg.Logger.Warn("no edge addresses are configured; proxied names will not resolve", "set", cmdutil.EnvEdgeAddresses)
	}
}

// edgeConfig reads all settings of a node except its token.
func (a *Commands) edgeConfig() (edgehost.EdgeConfig, error) {
	cfg := edgehost.EdgeConfig{
		APIURL:    a.Setting(a.APIURL, cmdutil.EnvAPIURL, localhost.Default(cmdutil.DefaultAPIURL)),
		StateDir:  a.Setting("", cmdutil.EnvStateDir, cmdutil.DefaultStateDir),
		DNSAddr:   a.Setting("", cmdutil.EnvDNSListen, ":53"),
		HTTPAddr:  a.Setting("", cmdutil.EnvHTTPListen, ":80"),
		HTTPSAddr: a.Getenv(cmdutil.EnvHTTPSListen),
		AdminAddr: a.Setting("", cmdutil.EnvAdminListen, localhost.Default(defaultNodeAdmin)),
		NSID:      a.Getenv(cmdutil.EnvNSID),
		Logger:    a.Logger(),
		AccessLog: a.Getenv(cmdutil.EnvAccessLog),

		TraceEndpoint: a.Getenv(cmdutil.EnvOTLPEndpoint),
		TraceEnviron:  a.Environ,
	}
	// Collect all configuration errors and report them together.
	var errs []error
	note := func(err error) {
		if err != nil {
			errs = append(errs, err)
		}
	}
	var err error
	if keys := a.Getenv(cmdutil.EnvPublicKeys); keys == "" {
		note(cmdutil.Hint(fmt.Errorf("%s is not set", cmdutil.EnvPublicKeys),
			"gdn keys show prints the control plane's public key; there is no mode in which an unsigned snapshot is accepted"))
	} else if cfg.PublicKeys, err = seal.ParseTrustedKeys(keys); err != nil {
		note(fmt.Errorf("%s: %w", cmdutil.EnvPublicKeys, err))
	}
	for i, text := range cmdutil.SplitList(a.Getenv(cmdutil.EnvEdgeAddresses)) {
		addr, err := netip.ParseAddr(text)
		if err != nil || addr.Zone() != "" {
			note(fmt.Errorf("%s: entry %d: %q is not an address; use an IP address without a port, prefix length or IPv6 zone", cmdutil.EnvEdgeAddresses, i+1, text))
			continue
		}
		cfg.ServiceAddresses = append(cfg.ServiceAddresses, addr)
	}
	for name, to := range map[string]*[]netip.Prefix{
		cmdutil.EnvAllowedOrigins: &cfg.AllowedOrigins, cmdutil.EnvRateExempt: &cfg.RateLimitExempt, cmdutil.EnvVersionClients: &cfg.VersionClients,
		cmdutil.EnvProxyProtocol: &cfg.ProxyProtocolFrom,
	} {
		*to, err = a.prefixes(name)
		note(err)
	}
	if cfg.AccessLogFormat, err = edgehost.ParseLogFormat(a.Getenv(cmdutil.EnvLogFormat)); err != nil {
		note(fmt.Errorf("--access-log-format or %s: %w", cmdutil.EnvLogFormat, err))
	}
	cfg.PinAPI, err = a.pinsAPI()
	note(err)
	cfg.AliasResolvers, err = a.AliasResolvers("")
	note(err)
	cfg.AllowedFiles, err = a.allowedFiles("")
	note(err)
	cfg.Sites, err = a.nodeSites(nodeSiteFlags{})
	note(err)
	cfg.DNSRateLimit, err = a.dnsRateLimit()
	note(err)
	cfg.HTTP3Port, err = a.http3Port()
	note(err)
	cfg.Limits, err = a.httpLimits()
	note(err)
	cfg.DisableHTTP2, err = a.http2Disabled()
	note(err)
	cfg.MetricsZones, err = metricsZones(a.Getenv(cmdutil.EnvMetricsZones))
	note(err)
	if text := a.Getenv(cmdutil.EnvCacheMemory); text != "" {
		switch cfg.CacheMemory, err = zone.ParseSize(text); {
		case err != nil:
			note(fmt.Errorf("%s: %w", cmdutil.EnvCacheMemory, err))
		case cfg.CacheMemory == 0:
			cfg.CacheMemory = -1 // disables the cache
		case cfg.CacheMemory < edgehost.MinCacheMemory:
			note(fmt.Errorf("%s: at least %s is needed, or 0 to cache nothing", cmdutil.EnvCacheMemory, edgehost.MinCacheMemory))
		}
	}
	cfg.FunctionMemory, err = a.sizeLimit(cmdutil.EnvFunctionMemory, "memory")
	note(err)
	cfg.BufferDisk, err = a.sizeLimit(cmdutil.EnvBufferDisk, "disk")
	note(err)
	if text := a.Getenv(cmdutil.EnvIdentities); text != "" {
		if cfg.SecretIdentities, err = edgehost.ParseIdentities(text); err != nil {
			note(fmt.Errorf("%s: %w", cmdutil.EnvIdentities, err))
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return cfg, errors.Join(errs...)
}

// metricsZones parses "all" or a comma-separated list of zone names.
func metricsZones(text string) (perzone.Selection, error) {
	if strings.TrimSpace(text) == "all" {
		return perzone.Selection{All: true}, nil
	}
	var names []string
	var errs []error
	for i, entry := range cmdutil.SplitList(text) {
		name, err := zone.ParseName(entry)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: entry %d: want all or a list of zone names: %w", cmdutil.EnvMetricsZones, i+1, err))
			continue
		}
		names = append(names, name.String())
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > perzone.Max {
		errs = append(errs, fmt.Errorf("%s: %d zones listed, but per-zone metrics support at most %d", cmdutil.EnvMetricsZones, len(names), perzone.Max))
	}
	return perzone.Selection{Names: names}, errors.Join(errs...)
}

func (a *Commands) nodeToken() (string, error) {
	if a.TokenFile != "" {
		return a.FileToken()
	}
	// Never fall back to GUARDYN_TOKEN, which holds a user's token.
	token := a.Getenv(cmdutil.EnvNodeToken)
	if token == "" {
		return "", cmdutil.Hint(fmt.Errorf("%s is not set", cmdutil.EnvNodeToken), "gdn node add NAME registers this node and prints its token once")
	}
	return token, nil
}

// sizeLimit parses a variable that limits a resource. It returns 0 if the variable is not set.
func (a *Commands) sizeLimit(name, resource string) (zone.Size, error) {
	text := a.Getenv(name)
	if text == "" {
		return 0, nil
	}
	size, err := zone.ParseSize(text)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	if size < 1<<20 {
		return 0, fmt.Errorf("%s: the %s limit must be at least 1MiB", name, resource)
	}
	return size, nil
}

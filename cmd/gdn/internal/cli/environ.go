package cli

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/devfleet"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/restart"
	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
)

const defaultAPIURL = "http://127.0.0.1:8080"

// Environment variables read by gdn.
const (
	envAPIURL         = "GUARDYN_API_URL"
	envToken          = "GUARDYN_TOKEN"
	envContext        = "GUARDYN_CONTEXT"
	envTSIGKey        = "GUARDYN_TSIG_KEY"
	envShutdownDelay  = "GUARDYN_SHUTDOWN_DELAY"
	envDrainTimeout   = "GUARDYN_DRAIN_TIMEOUT"
	envNodeToken      = "GUARDYN_NODE_TOKEN"
	envSigningKey     = "GUARDYN_CONFIG_SIGNING_KEY"
	envNextSigningKey = "GUARDYN_CONFIG_NEXT_SIGNING_KEY"
	envVisitors       = "GUARDYN_VISITORS"
	envPublicKeys     = "GUARDYN_CONFIG_PUBLIC_KEYS"
	envRetiredKeys    = "GUARDYN_CONFIG_RETIRED_KEYS"
	envDatabaseURL    = "GUARDYN_DATABASE_URL"
	envListen         = "GUARDYN_LISTEN"
	envMetricsListen  = "GUARDYN_METRICS_LISTEN"
	envNodeListen     = "GUARDYN_NODE_LISTEN"
	envAPITrust       = "GUARDYN_API_TRUST"
	envTLSCert        = "GUARDYN_TLS_CERT"
	envTLSKey         = "GUARDYN_TLS_KEY"
	envAPIHost        = "GUARDYN_API_HOST"
	envAPIChallenge   = "GUARDYN_API_CHALLENGE_LISTEN"
	envControlURL     = "GUARDYN_CONTROL_URL"
	envTrustedProxies = "GUARDYN_TRUSTED_PROXIES"
	envStateDir       = "GUARDYN_STATE_DIR"
	envDNSListen      = "GUARDYN_DNS_LISTEN"
	envHTTPListen     = "GUARDYN_HTTP_LISTEN"
	envHTTPSListen    = "GUARDYN_HTTPS_LISTEN"
	envAdminListen    = "GUARDYN_ADMIN_LISTEN"
	envEdgeAddresses  = "GUARDYN_EDGE_ADDRESSES"
	envAllowedOrigins = "GUARDYN_ALLOWED_ORIGINS"
	envAllowedFiles   = "GUARDYN_ALLOWED_FILES"
	envDefaultSite    = "GUARDYN_DEFAULT_SITE"
	envSitePorts      = "GUARDYN_SITE_PORTS"
	envRateExempt     = "GUARDYN_RATE_LIMIT_EXEMPT"
	envDNSRate        = "GUARDYN_DNS_RATE_LIMIT"
	envNSID           = "GUARDYN_DNS_NSID"
	envAliasResolvers = "GUARDYN_ALIAS_RESOLVERS"
	envNameServers    = "GUARDYN_NAME_SERVERS"
	envVersionClients = "GUARDYN_DNS_VERSION_CLIENTS"
	envRecipient      = "GUARDYN_SECRET_RECIPIENT"
	envIdentities     = "GUARDYN_SECRET_IDENTITIES"
	envAccessLog      = "GUARDYN_ACCESS_LOG"
	envLogFormat      = "GUARDYN_ACCESS_LOG_FORMAT"
	envOTLPEndpoint   = "GUARDYN_OTLP_ENDPOINT"
	envMetricsZones   = "GUARDYN_METRICS_ZONES"
	envCacheMemory    = "GUARDYN_CACHE_MEMORY"
	envBufferDisk     = "GUARDYN_BUFFER_DISK"
	envFunctionMemory = "GUARDYN_FUNCTION_MEMORY"
	envWebhookURL     = "GUARDYN_WEBHOOK_URL"
	envWebhookSecret  = "GUARDYN_WEBHOOK_SECRET"
	envWebhookFormat  = "GUARDYN_WEBHOOK_FORMAT"
	envBackupDir      = "GUARDYN_BACKUP_DIR"

	envBridgeSource   = "GUARDYN_BRIDGE_SOURCE"
	envBridgeRollouts = "GUARDYN_BRIDGE_ROLLOUT_STORE"
	envBridgeLeases   = "GUARDYN_BRIDGE_LEASE_STORE"
	envBridgeToken    = "GUARDYN_BRIDGE_TOKEN"
	envBridgeURL      = "GUARDYN_BRIDGE_URL"
)

// knownEnviron returns the permitted GUARDYN_ variables: those that gdn reads and those that gdn
// dev exports.
func knownEnviron() []string {
	known := append(serverEnviron(),
		envAPIURL, envAPITrust, envToken, envContext, envTSIGKey, envNodeToken, envDatabaseURL, envStateDir, envAPIChallenge, restart.EnvHandover,
		envBridgeSource, envBridgeRollouts, envBridgeLeases, envBridgeToken, envBridgeURL,
		devfleet.EnvOrigin, devfleet.EnvOrigin2, devfleet.EnvCA)
	for _, node := range []string{"GUARDYN_NODE1_", "GUARDYN_NODE2_"} {
		known = append(known, node+"DNS", node+"HTTP", node+"HTTPS", node+"ADMIN")
	}
	return known
}

// serverEnviron returns the variables that configure a standalone server, which saves them.
func serverEnviron() []string {
	return append(controlEnviron(), envControlURL, envBackupDir, envNextSigningKey, envVisitors,
		envDNSListen, envHTTPListen, envAdminListen, envEdgeAddresses, envRateExempt, envDNSRate,
		envNSID, envVersionClients, envHTTPSListen, envIdentities, envAccessLog, envLogFormat, envMetricsZones,
		envProxyProtocol, envHTTP2, envHTTP3Port, envMaxConnections, envMaxRequests, envMaxZoneRequests, envMaxTunnels, envMaxZoneTunnels,
		envMaxHeaderSize, envCacheMemory, envBufferDisk, envFunctionMemory, envShutdownDelay, envDrainTimeout, envAllowedFiles,
		envDefaultSite, envSitePorts)
}

// controlEnviron returns the variables that configure the control plane of a standalone server.
func controlEnviron() []string {
	known := []string{
		envSigningKey, envPublicKeys, envRetiredKeys, envListen, envNodeListen, envTLSCert, envTLSKey, envAPIHost, envAllowedOrigins,
		envOTLPEndpoint, envRecipient, envTrustedProxies, envWebhookURL, envWebhookSecret, envWebhookFormat, envMetricsListen, envAliasResolvers, envNameServers,
		envConsole, envConsoleURL, envOIDCIssuer, envOIDCClientID, envOIDCClientSecret, envOIDCScopes, envOIDCGroupsClaim, envOIDCRoles, envOIDCTrustEmail,
		envOIDCRequired,
	}
	return slices.AppendSeq(known, maps.Keys(acmeVariables(new(controlhost.ACMEConfig))))
}

// checkEnviron rejects unknown GUARDYN_ variables so that a misspelling is not silently ignored.
func (a *app) checkEnviron() error {
	known := knownEnviron()
	var unknown []string
	for _, kv := range a.Environ {
		name, _, _ := strings.Cut(kv, "=")
		if a.isServiceLink(name) {
			continue
		}
		if strings.HasPrefix(name, "GUARDYN_") && !strings.HasPrefix(name, "GUARDYN_TEST_") && !slices.Contains(known, name) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	slices.Sort(unknown)
	slices.Sort(known)
	err := fmt.Errorf("unknown environment variable %s", strings.Join(slices.Compact(unknown), ", "))
	if meant := strictyaml.Nearest(unknown[0], known); meant != "" {
		return hint(err, "did you mean %s?", meant)
	}
	return hint(err, "unset it, or correct its name; gdn knows %s", strings.Join(known, ", "))
}

var serviceLinkSuffix = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)$`)

// isServiceLink reports whether name is one of the variables that Kubernetes sets for each Service.
// NAME_PORT alone is more likely a mistaken attempt to set a listen port.
func (a *app) isServiceLink(name string) bool {
	service, isPort := strings.CutSuffix(name, "_PORT")
	return serviceLinkSuffix.MatchString(name) ||
		isPort && (a.Getenv(service+"_SERVICE_HOST") != "" || strings.HasPrefix(a.Getenv(name), "tcp://"))
}

// setting returns a flag's value when it was given, else the variable's, else fallback.
func (a *app) setting(flag, variable, fallback string) string {
	if flag != "" {
		return flag
	}
	if v := a.Getenv(variable); v != "" {
		return v
	}
	return fallback
}

package cmdutil

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/devfleet"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
)

const DefaultAPIURL = "http://127.0.0.1:8080"

// Environment variables read by gdn.
const (
	EnvAPIURL         = "GUARDYN_API_URL"
	EnvToken          = "GUARDYN_TOKEN"
	EnvContext        = "GUARDYN_CONTEXT"
	EnvTSIGKey        = "GUARDYN_TSIG_KEY"
	EnvShutdownDelay  = "GUARDYN_SHUTDOWN_DELAY"
	EnvDrainTimeout   = "GUARDYN_DRAIN_TIMEOUT"
	EnvNodeToken      = "GUARDYN_NODE_TOKEN"
	EnvSigningKey     = "GUARDYN_CONFIG_SIGNING_KEY"
	EnvNextSigningKey = "GUARDYN_CONFIG_NEXT_SIGNING_KEY"
	EnvVisitors       = "GUARDYN_VISITORS"
	EnvPublicKeys     = "GUARDYN_CONFIG_PUBLIC_KEYS"
	EnvRetiredKeys    = "GUARDYN_CONFIG_RETIRED_KEYS"
	EnvDatabaseURL    = "GUARDYN_DATABASE_URL"
	EnvListen         = "GUARDYN_LISTEN"
	EnvMetricsListen  = "GUARDYN_METRICS_LISTEN"
	EnvNodeListen     = "GUARDYN_NODE_LISTEN"
	EnvAPITrust       = "GUARDYN_API_TRUST"
	EnvTLSCert        = "GUARDYN_TLS_CERT"
	EnvTLSKey         = "GUARDYN_TLS_KEY"
	EnvAPIHost        = "GUARDYN_API_HOST"
	EnvAPIChallenge   = "GUARDYN_API_CHALLENGE_LISTEN"
	EnvControlURL     = "GUARDYN_CONTROL_URL"
	EnvTrustedProxies = "GUARDYN_TRUSTED_PROXIES"
	EnvStateDir       = "GUARDYN_STATE_DIR"
	EnvDNSListen      = "GUARDYN_DNS_LISTEN"
	EnvHTTPListen     = "GUARDYN_HTTP_LISTEN"
	EnvHTTPSListen    = "GUARDYN_HTTPS_LISTEN"
	EnvAdminListen    = "GUARDYN_ADMIN_LISTEN"
	EnvEdgeAddresses  = "GUARDYN_EDGE_ADDRESSES"
	EnvAllowedOrigins = "GUARDYN_ALLOWED_ORIGINS"
	EnvAllowedFiles   = "GUARDYN_ALLOWED_FILES"
	EnvDefaultSite    = "GUARDYN_DEFAULT_SITE"
	EnvSitePorts      = "GUARDYN_SITE_PORTS"
	EnvRateExempt     = "GUARDYN_RATE_LIMIT_EXEMPT"
	EnvDNSRate        = "GUARDYN_DNS_RATE_LIMIT"
	EnvNSID           = "GUARDYN_DNS_NSID"
	EnvAliasResolvers = "GUARDYN_ALIAS_RESOLVERS"
	EnvNameServers    = "GUARDYN_NAME_SERVERS"
	EnvVersionClients = "GUARDYN_DNS_VERSION_CLIENTS"
	EnvRecipient      = "GUARDYN_SECRET_RECIPIENT"
	EnvIdentities     = "GUARDYN_SECRET_IDENTITIES"
	EnvAccessLog      = "GUARDYN_ACCESS_LOG"
	EnvLogFormat      = "GUARDYN_ACCESS_LOG_FORMAT"
	EnvOTLPEndpoint   = "GUARDYN_OTLP_ENDPOINT"
	EnvMetricsZones   = "GUARDYN_METRICS_ZONES"
	EnvCacheMemory    = "GUARDYN_CACHE_MEMORY"
	EnvBufferDisk     = "GUARDYN_BUFFER_DISK"
	EnvFunctionMemory = "GUARDYN_FUNCTION_MEMORY"
	EnvWebhookURL     = "GUARDYN_WEBHOOK_URL"
	EnvWebhookSecret  = "GUARDYN_WEBHOOK_SECRET"
	EnvWebhookFormat  = "GUARDYN_WEBHOOK_FORMAT"
	EnvBackupDir      = "GUARDYN_BACKUP_DIR"

	EnvBridgeSource   = "GUARDYN_BRIDGE_SOURCE"
	EnvBridgeRollouts = "GUARDYN_BRIDGE_ROLLOUT_STORE"
	EnvBridgeLeases   = "GUARDYN_BRIDGE_LEASE_STORE"
	EnvBridgeToken    = "GUARDYN_BRIDGE_TOKEN"
	EnvBridgeURL      = "GUARDYN_BRIDGE_URL"
)

// KnownEnviron returns the permitted GUARDYN_ variables: those that gdn reads and those that gdn
// dev exports.
func KnownEnviron() []string {
	known := append(ServerEnviron(),
		EnvAPIURL, EnvAPITrust, EnvToken, EnvContext, EnvTSIGKey, EnvNodeToken, EnvDatabaseURL, EnvStateDir, EnvAPIChallenge, restart.EnvHandover,
		EnvBridgeSource, EnvBridgeRollouts, EnvBridgeLeases, EnvBridgeToken, EnvBridgeURL,
		devfleet.EnvOrigin, devfleet.EnvOrigin2, devfleet.EnvCA)
	for _, node := range []string{"GUARDYN_NODE1_", "GUARDYN_NODE2_"} {
		known = append(known, node+"DNS", node+"HTTP", node+"HTTPS", node+"ADMIN")
	}
	return known
}

// ServerEnviron returns the variables that configure a standalone server, which saves them.
func ServerEnviron() []string {
	return append(ControlEnviron(), EnvControlURL, EnvBackupDir, EnvNextSigningKey, EnvVisitors,
		EnvDNSListen, EnvHTTPListen, EnvAdminListen, EnvEdgeAddresses, EnvRateExempt, EnvDNSRate,
		EnvNSID, EnvVersionClients, EnvHTTPSListen, EnvIdentities, EnvAccessLog, EnvLogFormat, EnvMetricsZones,
		EnvProxyProtocol, EnvHTTP2, EnvHTTP3Port, EnvMaxConnections, EnvMaxRequests, EnvMaxZoneRequests, EnvMaxTunnels, EnvMaxZoneTunnels,
		EnvMaxHeaderSize, EnvCacheMemory, EnvBufferDisk, EnvFunctionMemory, EnvShutdownDelay, EnvDrainTimeout, EnvAllowedFiles,
		EnvDefaultSite, EnvSitePorts)
}

// ControlEnviron returns the variables that configure the control plane of a standalone server.
func ControlEnviron() []string {
	known := []string{
		EnvSigningKey, EnvPublicKeys, EnvRetiredKeys, EnvListen, EnvNodeListen, EnvTLSCert, EnvTLSKey, EnvAPIHost, EnvAllowedOrigins,
		EnvOTLPEndpoint, EnvRecipient, EnvTrustedProxies, EnvWebhookURL, EnvWebhookSecret, EnvWebhookFormat, EnvMetricsListen, EnvAliasResolvers, EnvNameServers,
		EnvConsole, EnvConsoleURL, EnvOIDCIssuer, EnvOIDCClientID, EnvOIDCClientSecret, EnvOIDCScopes, EnvOIDCGroupsClaim, EnvOIDCRoles, EnvOIDCTrustEmail,
		EnvOIDCRequired,
	}
	return slices.AppendSeq(known, maps.Keys(ACMEVariables(new(controlhost.ACMEConfig))))
}

// CheckEnviron rejects unknown GUARDYN_ variables so that a misspelling is not silently ignored.
func (a *Invocation) CheckEnviron() error {
	known := KnownEnviron()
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
		return Hint(err, "did you mean %s?", meant)
	}
	return Hint(err, "unset it, or correct its name; gdn knows %s", strings.Join(known, ", "))
}

var serviceLinkSuffix = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)$`)

// isServiceLink reports whether name is one of the variables that Kubernetes sets for each Service.
// NAME_PORT alone is more likely a mistaken attempt to set a listen port.
func (a *Invocation) isServiceLink(name string) bool {
	service, isPort := strings.CutSuffix(name, "_PORT")
	return serviceLinkSuffix.MatchString(name) ||
		isPort && (a.Getenv(service+"_SERVICE_HOST") != "" || strings.HasPrefix(a.Getenv(name), "tcp://"))
}

// Setting returns a flag's value when it was given, else the variable's, else fallback.
func (a *Invocation) Setting(flag, variable, fallback string) string {
	if flag != "" {
		return flag
	}
	if v := a.Getenv(variable); v != "" {
		return v
	}
	return fallback
}

// ACMEVariables maps each ACME environment variable to its field in c.
func ACMEVariables(c *controlhost.ACMEConfig) map[string]*string {
	return map[string]*string{
		"GUARDYN_ACME_EMAIL":          &c.Email,
		"GUARDYN_ACME_DIRECTORY":      &c.Directory,
		"GUARDYN_ACME_CA_FILE":        &c.CAFile,
		"GUARDYN_ACME_EAB_KEY_ID":     &c.EABKeyID,
		"GUARDYN_ACME_EAB_KEY":        &c.EABKey,
		"GUARDYN_ACME_PROFILE":        &c.Profile,
		"GUARDYN_ACME_ACCOUNT_SECRET": &c.AccountSecret,
		"GUARDYN_ACME_RESOLVERS":      &c.Resolvers,
	}
}

// Environment variables of the web console.
const (
	EnvConsole          = "GUARDYN_CONSOLE"
	EnvConsoleURL       = "GUARDYN_CONSOLE_URL"
	EnvOIDCIssuer       = "GUARDYN_OIDC_ISSUER"
	EnvOIDCClientID     = "GUARDYN_OIDC_CLIENT_ID"
	EnvOIDCClientSecret = "GUARDYN_OIDC_CLIENT_SECRET"
	EnvOIDCScopes       = "GUARDYN_OIDC_SCOPES"
	EnvOIDCGroupsClaim  = "GUARDYN_OIDC_GROUPS_CLAIM"
	EnvOIDCRoles        = "GUARDYN_OIDC_ROLES"
	EnvOIDCTrustEmail   = "GUARDYN_OIDC_TRUST_EMAIL"
	EnvOIDCRequired     = "GUARDYN_OIDC_REQUIRED"
)

// Variables for the node's HTTP listeners.
const (
	EnvProxyProtocol   = "GUARDYN_PROXY_PROTOCOL_FROM"
	EnvHTTP3Port       = "GUARDYN_HTTP3_PORT"
	EnvMaxConnections  = "GUARDYN_MAX_CONNECTIONS"
	EnvMaxRequests     = "GUARDYN_MAX_REQUESTS"
	EnvMaxZoneRequests = "GUARDYN_MAX_ZONE_REQUESTS"
	EnvMaxHeaderSize   = "GUARDYN_MAX_HEADER_SIZE"
	EnvHTTP2           = "GUARDYN_HTTP2"
	EnvMaxTunnels      = "GUARDYN_MAX_TUNNELS"
	EnvMaxZoneTunnels  = "GUARDYN_MAX_ZONE_TUNNELS"
)

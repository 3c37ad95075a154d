package servercmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
	"github.com/guardyn-edge/guardyn/protocol/nodejoin"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

func (a *Commands) ServeCommand() *cobra.Command {
	return a.envFileFlag(&cobra.Command{
		Use:   "serve",
		Short: "Run the control plane",
		Long: `Run the control plane. Configure it with these environment variables:

  GUARDYN_DATABASE_URL         sqlite:PATH or postgres://… (default ` + controlhost.DefaultDatabaseURL + `); SQLite is
                               created and migrated at startup, but PostgreSQL needs gdn migrate
  GUARDYN_LISTEN               API listen address (default ` + controlhost.DefaultListen + `)
  GUARDYN_NODE_LISTEN          address for the nodes that use gdn join, or off; a join token or a
                               restore opens it (default :` + nodejoin.DefaultPort + `)
  GUARDYN_METRICS_LISTEN       separate plain HTTP address for /metrics; on the API's address, /metrics
                               then needs an operator's token (default: none)
  GUARDYN_TLS_CERT, _KEY       PEM certificate and key files for the API, reloaded when they change
                               (default: plain HTTP)
  GUARDYN_API_HOST             host name for which the API gets an automatic certificate instead
  GUARDYN_API_CHALLENGE_LISTEN address on which the CA validates that name (default :80)
  GUARDYN_TRUSTED_PROXIES      comma-separated IP ranges of proxies that set X-Forwarded-For (default: none)
  GUARDYN_CONFIG_SIGNING_KEY   secret key that signs snapshots, from gdn keys generate
  GUARDYN_CONFIG_PUBLIC_KEYS   comma-separated public keys that nodes trust; an apply fails unless one of
                               them verifies the snapshot (default: the signing key's public key)
  GUARDYN_CONFIG_RETIRED_KEYS  comma-separated earlier public keys that only authenticate stored versions
  GUARDYN_ALLOWED_ORIGINS      comma-separated private IP ranges allowed for origins (default: none)
  GUARDYN_SECRET_RECIPIENT     age recipient that gdn tls add uses to encrypt private keys; gdn keys identity
                               generates it and the matching identity for nodes (default: none)
  GUARDYN_NAME_SERVERS         default of the cluster setting name_servers (default: none)
  GUARDYN_CONSOLE              off disables the web console at /console/ (default on)
  GUARDYN_CONSOLE_URL          scheme and host at which browsers reach the console
  GUARDYN_OIDC_ISSUER          OpenID Connect provider for the console; also set _CLIENT_ID, _CLIENT_SECRET
                               and _ROLES, and optionally _SCOPES, _GROUPS_CLAIM and _TRUST_EMAIL
  GUARDYN_WEBHOOK_URL          URL for changes, reviews and problems (default: none)
  GUARDYN_WEBHOOK_SECRET       base64 key that signs the webhook requests
  GUARDYN_WEBHOOK_FORMAT       json, or text for a chat service (default json)
  GUARDYN_OTLP_ENDPOINT        base URL of an OTLP/HTTP collector for rollout traces, such as
                               http://127.0.0.1:4318 (default: OTEL_EXPORTER_OTLP_ENDPOINT, if set)` + acmeHelp,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := a.controlConfig()
			if err != nil {
				return err
			}
			control, err := controlhost.StartControl(cmd.Context(), cfg)
			if err != nil {
				return err
			}
			return waitAndClose(cmd.Context(), control)
		},
	})
}

func (a *Commands) controlConfig() (controlhost.ControlConfig, error) {
	cfg := controlhost.ControlConfig{
		DatabaseURL: a.Getenv(cmdutil.EnvDatabaseURL),
		Listen:      a.Getenv(cmdutil.EnvListen),
		TLSCert:     a.Getenv(cmdutil.EnvTLSCert),
		TLSKey:      a.Getenv(cmdutil.EnvTLSKey),
		APIHost:     a.Getenv(cmdutil.EnvAPIHost),
		Logger:      a.Logger(),

		ChallengeListen: a.Setting("", cmdutil.EnvAPIChallenge, ":80"),
		MetricsListen:   a.Getenv(cmdutil.EnvMetricsListen),
		SecretRecipient: a.Getenv(cmdutil.EnvRecipient),
		NameServers:     cmdutil.SplitList(a.Getenv(cmdutil.EnvNameServers)),
		ACME:            a.acmeConfig(),
		WebhookURL:      a.Getenv(cmdutil.EnvWebhookURL),
		WebhookSecret:   a.Getenv(cmdutil.EnvWebhookSecret),
		WebhookFormat:   a.Getenv(cmdutil.EnvWebhookFormat),

		TraceEndpoint: a.Getenv(cmdutil.EnvOTLPEndpoint),
		TraceEnviron:  a.Environ,
	}
	secret := a.Getenv(cmdutil.EnvSigningKey)
	if secret == "" {
		return cfg, cmdutil.Hint(fmt.Errorf("%s is not set", cmdutil.EnvSigningKey), "gdn keys generate creates a key and prints the variable to set")
	}
	var err error
	if cfg.SigningKey, err = seal.ParseSigningKey(secret); err != nil {
		return cfg, fmt.Errorf("%s: %w", cmdutil.EnvSigningKey, err)
	}
	if list := a.Getenv(cmdutil.EnvPublicKeys); list != "" {
		if cfg.TrustedKeys, err = seal.ParseTrustedKeys(list); err != nil {
			return cfg, fmt.Errorf("%s: %w", cmdutil.EnvPublicKeys, err)
		}
	}
	if list := a.Getenv(cmdutil.EnvRetiredKeys); list != "" {
		if cfg.RetiredKeys, err = seal.ParseTrustedKeys(list); err != nil {
			return cfg, fmt.Errorf("%s: %w", cmdutil.EnvRetiredKeys, err)
		}
	}
	if cfg.TrustedProxies, err = a.prefixes(cmdutil.EnvTrustedProxies); err != nil {
		return cfg, err
	}
	if cfg.NodeListen, err = a.nodeListen(); err != nil {
		return cfg, err
	}
	if cfg.Console, err = a.consoleConfig(); err != nil {
		return cfg, err
	}
	if launcher.InPod(a.Getenv) {
		cfg.AdviseSetting = launcher.AdviseChart
	}
	cfg.AllowedOrigins, err = a.prefixes(cmdutil.EnvAllowedOrigins)
	return cfg, err
}

// nodeListen returns the address of the node listener, or "" if it is off. The listener opens long after
// the start, so this is the time to reject a malformed address.
func (a *Commands) nodeListen() (string, error) {
	address := a.Setting("", cmdutil.EnvNodeListen, ":"+nodejoin.DefaultPort)
	if address == "off" {
		return "", nil
	}
	if _, _, err := net.SplitHostPort(address); err != nil {
		return "", fmt.Errorf("%s must be HOST:PORT, :PORT or off, got %q", cmdutil.EnvNodeListen, address)
	}
	return address, nil
}

// prefixes reads a comma-separated list of addresses and prefixes from a variable.
func (a *Commands) prefixes(variable string) ([]netip.Prefix, error) {
	var out []netip.Prefix
	for i, text := range cmdutil.SplitList(a.Getenv(variable)) {
		p, err := zone.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("%s: entry %d: %w", variable, i+1, err)
		}
		out = append(out, p)
	}
	return out, nil
}

// waitAndClose waits until ctx is done or any component stops, then closes all components in
// reverse order.
func waitAndClose(ctx context.Context, parts ...host.Component) error {
	ended := make(chan error, len(parts))
	for _, p := range parts {
		go func() { ended <- p.Wait() }()
	}
	var err error
	waiting := len(parts)
	select {
	case <-ctx.Done():
	case err = <-ended:
		waiting--
		if err == nil {
			err = errors.New("a server in this process stopped without reporting an error; restart the process")
		}
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), host.StopTimeout)
	defer cancel()
	for i := len(parts) - 1; i >= 0; i-- {
		err = errors.Join(err, parts[i].Close(grace))
	}
	for range waiting {
		err = errors.Join(err, <-ended)
	}
	return err
}

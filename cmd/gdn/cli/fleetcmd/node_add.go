package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/servercmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/standalone"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// nodeEnvFlags are the flags that shape a node's environment file.
type nodeEnvFlags struct{ url, addresses, identityFile string }

func (a *Commands) nodeAddCommand() *cobra.Command {
	var (
		cohort, env bool
		f           nodeEnvFlags
	)
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "add NAME",
		Short: "Register an edge node and print its token once",
		Long: `Register an edge node and print its token once. gdn join-token create is the shorter way to add a server.

With --env, print a complete environment file for gdn edge instead. It contains secrets. The identity
that decrypts TLS keys comes from --identity-file, or from the standalone server on this machine.
Start the node with gdn edge --env-file FILE.`,
		Example: "  umask 077; gdn node add fra-1 --cohort --env --url https://control.example.com --addresses 192.0.2.53 > edge.env",
		Args:    cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if env && a.JSON {
				return cmdutil.Usagef(cmd, "use either --env or --json")
			}
			if !env && f != (nodeEnvFlags{}) {
				return cmdutil.Usagef(cmd, "--url, --addresses and --identity-file need --env")
			}
			target, err := a.Target()
			if err != nil {
				return err
			}
			c, err := a.ClientOf(target)
			if err != nil {
				return err
			}
			// Prepare the file first, so that an error does not lose a new node's token.
			var file string
			if env {
				if file, err = a.nodeEnviron(cmd.Context(), c, target, f); err != nil {
					return err
				}
			}
			n, err := c.CreateNode(cmd.Context(), client.NewNode{Name: args[0], Cohort: cohort})
			switch {
			case err != nil:
				return err
			case env:
				token, err := describe.EnvironmentLine(cmdutil.EnvNodeToken, n.Secret)
				if err == nil {
					_, err = fmt.Fprintf(a.Stdout, "# Guardyn node %s. This file contains secrets.\n%s%s", safetext.Terminal(n.Name), token, file)
				}
				return err
			case a.JSON:
				return a.PrintJSON(struct {
					client.Node
					Token string `json:"token"`
				}{n.Node, n.Secret})
			}
			a.Printf("node %s (%s)\n\n  %s=%s\n\nThe token is shown once and is not stored.\n", n.Name, n.ID, cmdutil.EnvNodeToken, n.Secret)
			return nil
		},
	})
	cmd.Flags().BoolVar(&cohort, "cohort", false, "add the node to the cohort, so coordinated rollouts wait for it")
	cmd.Flags().BoolVar(&env, "env", false, "print an environment file for the node")
	cmd.Flags().StringVar(&f.url, "url", "", "`URL` at which the node reaches the control plane (default: the one in use)")
	cmd.Flags().StringVar(&f.addresses, "addresses", "", "comma-separated public `ADDRESSES` that the node returns for proxied names")
	cmd.Flags().StringVar(&f.identityFile, "identity-file", "", "`FILE` from gdn keys identity --out (default $"+cmdutil.EnvIdentities+")")
	return cmd
}

// nodeEnviron returns a node's environment file without its token.
func (a *Commands) nodeEnviron(ctx context.Context, c *client.Client, target cmdutil.APITarget, f nodeEnvFlags) (string, error) {
	apiURL, err := a.nodeAPIURL(target, f.url)
	if err != nil {
		return "", err
	}
	addresses := cmdutil.SplitList(f.addresses)
	for _, text := range addresses {
		if addr, err := netip.ParseAddr(text); err != nil || addr.Zone() != "" {
			return "", fmt.Errorf("--addresses: %q is not an IP address", text)
		}
	}
	settings, err := c.NodeSettings(ctx)
	if err != nil {
		return "", err
	}
	source := a.Setting(f.identityFile, cmdutil.EnvIdentities, target.Identity)
	identities, err := servercmd.FleetIdentities(source, settings)
	if err != nil {
		return "", err
	}
	if source == "" && settings.SecretRecipient != "" {
		a.Notef("warning: the control plane does not hold the identity that decrypts TLS keys; fill in %s\n", cmdutil.EnvIdentities)
	}
	if len(addresses) == 0 && !settings.DNSOff {
		a.Notef("warning: without --addresses, the node answers DNS queries for proxied names with SERVFAIL; "+
			"fill in %s, or set %s=off\n", cmdutil.EnvEdgeAddresses, cmdutil.EnvDNSListen)
	}
	file, err := describe.NodeEnvironment(apiURL, settings, identities.Export(), addresses)
	if err != nil {
		return "", err
	}
	return file + a.allowedFilesLine(target), nil
}

// allowedFilesLine returns the line that allows a new node the same directories as a standalone
// server's own node. A control plane alone does not know them.
func (a *Commands) allowedFilesLine(target cmdutil.APITarget) string {
	if target.Dir == "" {
		return ""
	}
	settings, err := standalone.ReadSettings(target.Dir, cmdutil.ServerEnviron())
	if err != nil {
		a.Notef("warning: if sites serve files, add %s to the file: %s\n", cmdutil.EnvAllowedFiles, err.Error())
		return ""
	}
	roots := settings.Values()[cmdutil.EnvAllowedFiles]
	if roots == "" {
		return ""
	}
	a.Notef("copy the files of the sites to %s on the new node before it gets visitors\n", roots)
	line, err := describe.EnvironmentLine(cmdutil.EnvAllowedFiles, roots)
	if err != nil {
		a.Notef("warning: %s; start the node with --allow-files\n", err.Error())
	}
	return line
}

func (a *Commands) nodeAPIURL(target cmdutil.APITarget, flag string) (string, error) {
	if flag == "" && target.Endpoint.Public {
		flag = target.Endpoint.ListenerURL
	}
	if flag == "" && target.Endpoint.Temporary {
		return "", cmdutil.Hint(errors.New("the API's public URL is unknown"), "start the server with --api-host, or pass --url, as in --url https://control.example.com:7080")
	}
	text := cmp.Or(flag, target.URL)
	if _, err := client.New(text, "", nil); err != nil {
		return "", fmt.Errorf("--url: %w", err)
	}
	if u, err := url.Parse(text); err == nil && flag == "" && cmdutil.IsLoopbackURL(u) {
		a.Notef("warning: %s is reachable only from this machine; for a node elsewhere, change %s in the file\n", text, cmdutil.EnvAPIURL)
	}
	if target.CA != "" {
		a.Notef("warning: the control plane uses a private CA; add it to the node's trust store\n")
	}
	return text, nil
}

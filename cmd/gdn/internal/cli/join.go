package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/joinhost"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodejoin"
)

const (
	// joinCheckTimeout is the time for each address of the control plane to respond.
	joinCheckTimeout = 10 * time.Second
	// joinTimeout is the time for the registration.
	joinTimeout = time.Minute
)

// joiner makes this machine a node.
type joiner struct {
	*app
	control []string // the addresses of the control plane
	token   nodejoin.Token
	name    string
	home    joinhost.Home
	// unpublished is set if the control plane has reported that there is no version to wait for.
	unpublished bool
}

func (a *app) joinCommand() *cobra.Command {
	var data, addresses string
	j := &joiner{app: a}
	cmd := &cobra.Command{
		Use:   "join ADDRESS [TOKEN]",
		Short: "Make this server a node, with the command from gdn join-token create",
		Long: `Make this server a node of a fleet. gdn join-token create prints the arguments. To keep the token out of
the process list, pass it with --token-file instead.

The command registers the node in the cohort, stores the fleet's keys and settings, and starts the node.
The node then connects to each origin, and the command prints the sites that it cannot serve.

With the package, the settings go to /etc/guardyn/edge.env, and the service ` + joinhost.Unit + ` is enabled.
Otherwise, or with --data, they go to edge.env in the node's directory, and the node runs in the
foreground. Repeating the command starts the same node.

The variables of gdn edge override the fleet's settings, and are stored with them.`,
		Example: "  gdn join 192.0.2.1:" + nodejoin.DefaultPort + " gdnjoin_… --name fra-1",
		Args:    args(1, 2),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if err := j.parseArguments(cmd, args); err != nil {
				return err
			}
			if addresses != "" {
				a.setenv(envEdgeAddresses, addresses)
			}
			if j.home, err = nodeHome(a.setting(data, envStateDir, "")); err != nil {
				return err
			}
			return j.run(cmd.Context())
		},
	}
	cmd.Flags().StringVar(&j.name, "name", "", "the node's `NAME` (default: the host name)")
	cmd.Flags().StringVar(&data, "data", "", "store the node's settings and state in `DIR` (default $"+envStateDir+", or "+defaultStateDir+")")
	cmd.Flags().StringVar(&addresses, "addresses", "", "comma-separated public `ADDRESSES` that the node returns for proxied names")
	return cmd
}

func (j *joiner) parseArguments(cmd *cobra.Command, args []string) (err error) {
	var text string
	switch {
	case len(args) == 2 && j.tokenFile == "":
		text = args[1]
	case len(args) == 1 && j.tokenFile != "":
		if text, err = j.fileToken(); err != nil {
			return err
		}
	default:
		return usagef(cmd, "give the address, and either the token or --token-file")
	}
	// gdn edge would take these flags for the node's own token and control plane.
	j.tokenFile, j.apiURL = "", ""
	if j.token, err = nodejoin.ParseToken(text); err != nil {
		return err
	}
	for address := range strings.SplitSeq(args[0], ",") {
		if address == "" || strings.ContainsAny(address, "/@?# ") {
			return usagef(cmd, "write the control plane's address as HOST:PORT, got %q", address)
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), nodejoin.DefaultPort)
		}
		j.control = append(j.control, address)
	}
	if j.name == "" {
		j.name, err = os.Hostname()
	}
	return err
}

// nodeHome chooses the packaged service, unless it is not installed or the user has named a directory.
func nodeHome(dir string) (joinhost.Home, error) {
	if home, ok := joinhost.Packaged(); ok && dir == "" {
		return home, nil
	}
	return joinhost.InDirectory(cmp.Or(dir, defaultStateDir))
}

func (j *joiner) run(ctx context.Context) error {
	values, err := j.home.Read(knownEnviron())
	if _, inaccessible := errors.AsType[*os.PathError](err); inaccessible {
		return unusableHome(err)
	}
	if err != nil {
		return err
	}
	maps.Copy(values, j.ownNodeSettings())
	values[envStateDir] = j.home.StateDir
	switch {
	case values[envNodeToken] == "":
		if values, err = j.register(ctx, values); err != nil {
			return err
		}
	case j.home.JoinedWith(j.token):
		// gdn restart and container runtimes repeat the command.
		j.printf("this server has already joined; its settings are in %s\n", j.home.EnvFile)
	default:
		return hint(fmt.Errorf("this server is already a node, with the settings in %s", j.home.EnvFile),
			"to join again, stop the node and delete that file and %s; if gdn node list still shows the node, run gdn node rm too", j.home.StateDir)
	}
	j.use(values)
	return j.start(ctx)
}

func unusableHome(err error) error {
	return hint(fmt.Errorf("cannot store the node's settings: %w", err), "run the command as root, or choose another directory with --data")
}

// use makes values the variables of this command.
func (j *joiner) use(values map[string]string) {
	for name, value := range values {
		j.setenv(name, value)
	}
}

// register redeems the token, and stores and returns the node's variables. It first tries everything
// that can fail on this machine, so that a failure leaves the token unused and no node registered.
func (j *joiner) register(ctx context.Context, own map[string]string) (map[string]string, error) {
	address, preview, err := j.findControlPlane(ctx)
	if err != nil {
		return nil, err
	}
	if err := j.home.CheckWritable(); err != nil {
		return nil, unusableHome(err)
	}
	values, err := joinedSettings(address, j.token.Key, preview, own)
	if err != nil {
		return nil, err
	}
	if err := j.checkSettings(values); err != nil {
		return nil, err
	}

	// An interrupt must not lose the response, which has the only copy of the node's token.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), joinTimeout)
	defer cancel()
	response, err := nodejoin.Join(ctx, address, j.token, j.name)
	if _, refused := errors.AsType[*nodejoin.Refusal](err); refused {
		return nil, err
	}
	if err == nil {
		values, err = joinedSettings(address, j.token.Key, response, own)
	}
	if err == nil {
		err = j.home.Save(j.token, values)
	}
	if err != nil {
		return nil, hint(fmt.Errorf("join as %s: %w", j.name, err), "repeat the command; if gdn node list shows the node, first remove it and get a new token")
	}
	j.unpublished = !response.Published
	j.printf("joined %s as node %s; its settings are in %s\n", address, j.name, j.home.EnvFile)
	return values, nil
}

// findControlPlane returns the first address at which the token's control plane responds.
func (j *joiner) findControlPlane(ctx context.Context) (string, nodejoin.Response, error) {
	var failures []error
	for _, address := range j.control {
		attempt, cancel := context.WithTimeout(ctx, joinCheckTimeout)
		preview, err := nodejoin.Check(attempt, address, j.token)
		cancel()
		_, refused := errors.AsType[*nodejoin.Refusal](err)
		if err == nil || refused {
			return address, preview, err
		}
		failures = append(failures, fmt.Errorf("connect to the control plane at %s: %w", address, err))
	}
	err := errors.Join(failures...)
	if errors.Is(err, nodejoin.ErrOtherServer) {
		return "", nodejoin.Response{}, hint(err, "check the address, and that no proxy terminates TLS; after a rotation of the signing key, get a new token")
	}
	return "", nodejoin.Response{}, hint(err, "check the address, its port (7443 by default) and the firewall; the port may also be closed because the token has expired or was revoked")
}

// checkSettings returns the error with which a node with these variables would fail to start.
func (j *joiner) checkSettings(values map[string]string) error {
	j.use(values)
	cfg, err := j.edgeConfig()
	_, delayErr := j.stopTime(envShutdownDelay, 0)
	_, drainErr := j.stopTime(envDrainTimeout, time.Second)
	if err := errors.Join(err, delayErr, drainErr); err != nil {
		return err
	}
	if j.home.Service {
		cfg.AccessLog = "" // the service could not write to a file that root has created
	}
	if err := edgehost.CheckEdge(cfg); err != nil {
		return hint(err, "the token is still unused; run as root and free the port, or set %s, %s, %s or %s",
			envHTTPListen, envHTTPSListen, envDNSListen, envAdminListen)
	}
	if cfg.DNSAddr != edgehost.Off && len(cfg.ServiceAddresses) == 0 {
		j.notef("warning: without --addresses, the node answers DNS queries for proxied names with SERVFAIL; set %s in %s\n",
			envEdgeAddresses, j.home.EnvFile)
	}
	return nil
}

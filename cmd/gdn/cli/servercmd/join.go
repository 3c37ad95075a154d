package servercmd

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

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/joinhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/protocol/nodejoin"
	"github.com/guardyn-edge/guardyn/seal"
)

const (
	// joinCheckTimeout is the time for each address of the control plane to respond.
	joinCheckTimeout = 10 * time.Second
	// joinTimeout is the time for the registration.
	joinTimeout = time.Minute
)

// joiner makes this machine a node.
type joiner struct {
	*Commands
	control []string // the addresses of the control plane
	token   nodejoin.Token
	name    string
	home    joinhost.Home
	dryRun  bool
	// unpublished is set if the control plane has reported that there is no version to wait for.
	unpublished bool
}

func (a *Commands) JoinCommand() *cobra.Command {
	var data, addresses string
	j := &joiner{Commands: a}
	cmd := &cobra.Command{
		Use:   "join [ADDRESS [TOKEN]]",
		Short: "Make this server a node, or update its settings, keys and control plane",
		Long: `Make this server a node of a fleet. gdn join-token create prints the arguments. To keep the token out of
the process list, pass it with --token-file instead.

The command registers the node in the cohort, stores the fleet's keys and settings, and starts the node.
The node then connects to each origin, and the command prints the sites that it cannot serve.

With the package, the settings go to /etc/guardyn/edge.env, and the service ` + joinhost.Unit + ` is enabled.
Otherwise, or with --data, they go to edge.env in the node's directory, and the node runs in the
foreground. Repeating the command starts the same node.

The variables of gdn edge override the fleet's settings, and are stored with them.

On a server that is already a node, the command prints how it differs from the fleet, updates it, and
restarts it without dropping connections. The node keeps its state, and the settings that you gave it.

  gdn join                 take the fleet's current settings and trusted keys
  gdn join ADDRESS         follow the control plane to a new address; it must have a trusted key
  gdn join ADDRESS TOKEN   the same after a restore that lacks this node, or a missed key rotation

On a terminal, it asks first. Without one, it refuses settings that would break a live site.`,
		Example: "  gdn join 192.0.2.1:" + nodejoin.DefaultPort + " gdnjoin_… --name fra-1",
		Args:    cmdutil.Args(0, 2),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if err := j.parseArguments(cmd, args); err != nil {
				return err
			}
			if addresses != "" {
				a.setenv(cmdutil.EnvEdgeAddresses, addresses)
			}
			if j.home, err = a.nodeHome(data); err != nil {
				return err
			}
			return j.run(cmd.Context())
		},
	}
	cmd.Flags().StringVar(&j.name, "name", "", "the node's `NAME` (default: the host name)")
	cmd.Flags().StringVar(&data, "data", "", "store the node's settings and state in `DIR` (default $"+cmdutil.EnvStateDir+", or "+cmdutil.DefaultStateDir+")")
	cmd.Flags().StringVar(&addresses, "addresses", "", "comma-separated public `ADDRESSES` that the node returns for proxied names")
	cmd.Flags().BoolVar(&j.dryRun, "dry-run", false, "only print how this node differs from the fleet")
	return cmd
}

func (j *joiner) parseArguments(cmd *cobra.Command, args []string) (err error) {
	var text string
	switch {
	case len(args) == 2 && j.TokenFile == "":
		text = args[1]
	case len(args) == 1 && j.TokenFile != "":
		if text, err = j.FileToken(); err != nil {
			return err
		}
	case j.TokenFile != "":
		return cmdutil.Usagef(cmd, "give the address, and either the token or --token-file")
	}
	if len(args) == 2 || j.TokenFile != "" {
		if j.token, err = nodejoin.ParseToken(text); err != nil {
			return err
		}
	}
	// gdn edge would take these flags for the node's own token and control plane.
	j.TokenFile, j.APIURL = "", ""
	if len(args) == 0 {
		return nil
	}
	for address := range strings.SplitSeq(args[0], ",") {
		if address == "" || strings.ContainsAny(address, "/@?# ") {
			return cmdutil.Usagef(cmd, "write the control plane's address as HOST:PORT, got %q", address)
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

func (j *joiner) hasToken() bool { return j.token.Secret != "" }

// nodeHome chooses the directory that the user has named, an existing node, or else the packaged service.
func (a *Commands) nodeHome(data string) (joinhost.Home, error) {
	if home, found := a.FindNode(); found && data == "" {
		return home, nil
	}
	dir := a.Setting(data, cmdutil.EnvStateDir, "")
	if home, ok := joinhost.Packaged(); ok && dir == "" {
		return home, nil
	}
	return joinhost.InDirectory(cmp.Or(dir, cmdutil.DefaultStateDir))
}

func (j *joiner) run(ctx context.Context) error {
	values, err := j.home.Read(cmdutil.KnownEnviron())
	if _, inaccessible := errors.AsType[*os.PathError](err); inaccessible {
		return unusableHome(err)
	}
	if err != nil {
		return err
	}
	values[cmdutil.EnvStateDir] = j.home.StateDir
	isNode := values[cmdutil.EnvNodeToken] != ""
	// gdn restart and container runtimes repeat the command that started the node.
	repeated := j.Getenv(restart.EnvHandover) != "" || (j.hasToken() && j.home.JoinedWith(j.token))
	switch {
	case !isNode && (!j.hasToken() || j.dryRun):
		err := cmdutil.Usagef(j.Command, "this server has not joined a fleet: %s has no node token", j.home.EnvFile)
		err.Hint = "run gdn join-token create on the first server, and the command that it prints here; for a node in another directory, pass --data"
		return err
	case !isNode:
		j.Process.Saved = j.ownNodeSettings()
		maps.Copy(values, j.Process.Saved)
		if values, err = j.register(ctx, values); err != nil {
			return err
		}
	case repeated && !j.dryRun:
		maps.Copy(values, j.withoutSaved(j.ownNodeSettings()))
		j.Printf("this server has already joined; its settings are in %s\n", j.home.EnvFile)
	default:
		return j.update(ctx, values)
	}
	j.use(values)
	return j.start(ctx)
}

func unusableHome(err error) error {
	return cmdutil.Hint(fmt.Errorf("cannot store the node's settings: %w", err), "run the command as root, or choose another directory with --data")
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
	address, preview, err := findControlPlane(ctx, j.control, nodejoin.Request{Secret: j.token.Secret, DryRun: true}, []seal.PublicKey{j.token.Signer})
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
		err = j.home.Save(j.token, values, fleetSettings(response))
	}
	if err != nil {
		return nil, cmdutil.Hint(fmt.Errorf("join as %s: %w", j.name, err), "repeat the command; if gdn node list shows the node, first remove it and get a new token")
	}
	j.unpublished = !response.Published
	j.Printf("joined %s as node %s; its settings are in %s\n", address, j.name, j.home.EnvFile)
	return values, nil
}

// findControlPlane returns the first address at which a control plane with one of the keys responds.
func findControlPlane(ctx context.Context, addresses []string, r nodejoin.Request, keys []seal.PublicKey) (string, nodejoin.Response, error) {
	var failures []error
	for _, address := range addresses {
		attempt, cancel := context.WithTimeout(ctx, joinCheckTimeout)
		preview, err := nodejoin.Send(attempt, address, r, keys...)
		cancel()
		_, refused := errors.AsType[*nodejoin.Refusal](err)
		if err == nil || refused {
			return address, preview, err
		}
		failures = append(failures, fmt.Errorf("connect to the control plane at %s: %w", address, err))
	}
	err := errors.Join(failures...)
	if errors.Is(err, nodejoin.ErrOtherServer) {
		return "", nodejoin.Response{}, cmdutil.Hint(err, "check the address, and that no proxy terminates TLS; after a rotation of the signing key, get a new token with gdn join-token create; "+
			"if the server was restored from before a rotation, do not: its token would make this node trust the retired key again")
	}
	if r.Secret == "" {
		return "", nodejoin.Response{}, cmdutil.Hint(err, "check that it runs, and the firewall; if it has a new address, run gdn join ADDRESS")
	}
	return "", nodejoin.Response{}, cmdutil.Hint(err, "check the address, its port (7443 by default) and the firewall; the port may also be closed because the token has expired or was revoked")
}

// checkSettings returns the error with which a node with these variables would fail to start.
func (j *joiner) checkSettings(values map[string]string) error {
	j.use(values)
	cfg, err := j.edgeConfig()
	_, delayErr := j.stopTime(cmdutil.EnvShutdownDelay, 0)
	_, drainErr := j.stopTime(cmdutil.EnvDrainTimeout, time.Second)
	if err := errors.Join(err, delayErr, drainErr); err != nil {
		return err
	}
	if j.home.Service {
		cfg.AccessLog = "" // the service could not write to a file that root has created
	}
	if err := edgehost.CheckEdge(cfg); err != nil {
		return cmdutil.Hint(err, "the token is still unused; run as root and free the port, or set %s, %s, %s or %s",
			cmdutil.EnvHTTPListen, cmdutil.EnvHTTPSListen, cmdutil.EnvDNSListen, cmdutil.EnvAdminListen)
	}
	if cfg.DNSAddr != edgehost.Off && len(cfg.ServiceAddresses) == 0 {
		j.Notef("warning: without --addresses, the node answers DNS queries for proxied names with SERVFAIL; set %s in %s\n",
			cmdutil.EnvEdgeAddresses, j.home.EnvFile)
	}
	return nil
}

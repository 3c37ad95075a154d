package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/servercmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/standalone"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/seal"
)

// keyReportTime is how long a rotation waits for a node that has just restarted to report its keys.
const keyReportTime = 3 * time.Second

func (a *Commands) keysRotateCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "rotate",
		Short: "Replace the signing key of the standalone server on this machine",
		Long: `Replace the signing key of the standalone server on this machine, without dropping connections.

Each node decides for itself which keys it trusts. With other nodes, the command therefore stops with
exit code 1 until you have run gdn join on each. Repeat it to continue, also after an interruption.

It ends with a backup, because nodes would reject a server that is restored with the old key.`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := a.Target()
			if err != nil {
				return err
			}
			if t.Dir == "" {
				return errNoOwnKey
			}
			return keyRotation{a, t.Dir}.run(cmd.Context())
		},
	}
}

var errNoOwnKey = cmdutil.Hint(errors.New("no standalone server on this machine signs the configuration"),
	`run the command on the first server; for gdn serve, see "Rotate the signing key" in the manual`)

// keyRotation replaces key A with B in three restarts. The settings show how far it has come:
//
//	signing key   next key   trusted
//	A             B          A, B      until every node trusts B
//	B             B          A, B      until B has signed the live version
//	B                        B
type keyRotation struct {
	*Commands
	dir string
}

func (r keyRotation) run(ctx context.Context) error {
	values, err := servercmd.StandaloneValues(r.dir)
	if err != nil {
		return err
	}
	if values[cmdutil.EnvControlURL] != "" {
		return errNoOwnKey
	}
	if err := checkRotatable(servercmd.LauncherOf(ctx, r.dir)); err != nil {
		return err
	}
	next, err := r.nextKey(ctx, values)
	if err != nil {
		return err
	}
	if values[cmdutil.EnvSigningKey] != next.SecretHex() {
		if err := r.awaitTrust(ctx, next.ID()); err != nil {
			return err
		}
		if err := r.restartWith(ctx, map[string]string{cmdutil.EnvSigningKey: next.SecretHex()}); err != nil {
			return err
		}
		r.Printf("this server now signs with key %s\n", string(next.ID()))
	}
	report, err := r.reseal(ctx)
	if err != nil {
		return err
	}
	if err := r.refuseDuringHold(ctx); err != nil {
		return err
	}
	if err := r.restartWith(ctx, map[string]string{cmdutil.EnvPublicKeys: "", cmdutil.EnvNextSigningKey: ""}); err != nil {
		return err
	}
	r.Printf("✓ this server trusts only key %s\n", string(next.ID()))
	r.backUp(ctx)
	if others := nodesWhere(report, func(n client.NodeKeys) bool { return n.Name != standalone.NodeName }); others != "" {
		r.Printf("last step: run gdn join on %s, to stop trusting the old key there\n", others)
	}
	return nil
}

// checkRotatable fails unless the rotation can restart the server, and its keys survive the next start.
func checkRotatable(l launcher.Launcher) error {
	if l.Kind == launcher.Container {
		return cmdutil.Hint(errors.New("gdn keys rotate cannot restart a container; nothing was changed"),
			`follow the steps of "Rotate the signing key" in the manual, with the variables in %s`, l.Source())
	}
	if i := slices.IndexFunc(servercmd.RotatedVariables, l.Owns); i >= 0 {
		return cmdutil.Hint(fmt.Errorf("the service sets %s, so its next start would undo the rotation; nothing was changed", servercmd.RotatedVariables[i]),
			"delete it from %s, and %s; the server has saved its value", l.Source(), l.Apply())
	}
	return nil
}

// backUp only warns of a failure, because repeating the command would begin another rotation.
func (r keyRotation) backUp(ctx context.Context) {
	const lacking = "warning: no backup has the new key, so run gdn backup FILE now"
	switch path, err := standalone.RequestBackup(ctx, r.dir); {
	case err != nil:
		r.Notef("%s; the automatic one failed: %s\n", lacking, err.Error())
	case path == "":
		r.Notef("%s; %s is off\n", lacking, cmdutil.EnvBackupDir)
	default:
		r.Printf("earlier backups lack that key; keep a copy of the new one elsewhere: %s\n", path)
	}
}

// refuseDuringHold fails while a node is on hold, because it needs the old key for its stored versions.
func (r keyRotation) refuseDuringHold(ctx context.Context) error {
	c, err := r.Client()
	if err != nil {
		return err
	}
	held := cmdutil.HeldNodes(ctx, c)
	if held == nil {
		return nil
	}
	return cmdutil.Hint(fmt.Errorf("the old key is still trusted, because removing it would end the hold of %s", plural.FirstNames(held, publishcmd.WaitNames)),
		"undo the mistake, or run gdn node release there; then repeat this command")
}

// nextKey returns the key of the rotation that has begun, or else begins one.
func (r keyRotation) nextKey(ctx context.Context, values map[string]string) (next seal.SigningKey, err error) {
	if text := values[cmdutil.EnvNextSigningKey]; text != "" {
		if next, err = seal.ParseSigningKey(text); err != nil {
			return next, fmt.Errorf("%s: %w", cmdutil.EnvNextSigningKey, err)
		}
		return next, nil
	}
	report, err := r.report(ctx)
	if err != nil {
		return next, err
	}
	// Repeating the command instead of its last step must not begin another rotation.
	behind := nodesWhere(report, func(n client.NodeKeys) bool { return len(n.TrustedKeys) > 1 && n.Name != standalone.NodeName })
	if behind != "" && values[cmdutil.EnvPublicKeys] == "" {
		return next, cmdutil.Hint(errors.New("the last rotation is unfinished: an old key is still trusted"), "run gdn join on %s", behind)
	}
	if next, err = seal.GenerateSigningKey(); err != nil {
		return next, err
	}
	trusted := cmp.Or(values[cmdutil.EnvPublicKeys], report.Public) + "," + next.Public().String()
	if err := r.restartWith(ctx, map[string]string{cmdutil.EnvNextSigningKey: next.SecretHex(), cmdutil.EnvPublicKeys: trusted}); err != nil {
		return next, err
	}
	r.Printf("this server trusts the new key %s, and still signs with %s\n", string(next.ID()), string(report.KeyID))
	return next, nil
}

func (r keyRotation) awaitTrust(ctx context.Context, id seal.KeyID) error {
	for deadline := time.Now().Add(keyReportTime); ; {
		report, err := r.report(ctx)
		if err != nil {
			return err
		}
		// The built-in node has this server's settings.
		missing := nodesWhere(report, func(n client.NodeKeys) bool {
			return n.Name != standalone.NodeName && !slices.Contains(n.TrustedKeys, id)
		})
		if missing == "" {
			return nil
		}
		if time.Now().After(deadline) || !wait.Sleep(ctx, servercmd.JoinReadyPoll) {
			r.Printf("next step: run gdn join on %s, and then gdn keys rotate here again\n", missing)
			r.Printf("a node that was set up by hand needs this server's %s instead; remove one that is gone with gdn node rm\n", cmdutil.EnvPublicKeys)
			return publishcmd.ExitCode(cmdutil.ExitError)
		}
	}
}

// reseal signs the live version with the current key, and waits until the nodes have stored it.
func (r keyRotation) reseal(ctx context.Context) (*client.KeysReport, error) {
	report, err := r.report(ctx)
	if err != nil || report.LiveKeyID == "" || report.LiveKeyID == report.KeyID {
		return report, err
	}
	cmd := r.keysResealCommand()
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs([]string{"--wait", "--message", "key rotation"})
	return report, cmd.ExecuteContext(ctx)
}

// report connects again each time, because a restart can change the address of the API.
func (r keyRotation) report(ctx context.Context) (*client.KeysReport, error) {
	c, err := r.Client()
	if err != nil {
		return nil, err
	}
	return c.Keys(ctx)
}

// restartWith fails unless the settings are saved, because a key that is only in memory would be lost.
func (r keyRotation) restartWith(ctx context.Context, set map[string]string) error {
	if _, err := r.Server.RestartServer(ctx, r.dir, restart.Change{Set: set}); err != nil {
		return err
	}
	saved, err := servercmd.StandaloneValues(r.dir)
	if err != nil {
		return err
	}
	for name, value := range set {
		if saved[name] != value {
			return cmdutil.Hint(fmt.Errorf("the server could not save %s", name), "its log has the cause; fix that, and repeat the command")
		}
	}
	return nil
}

// nodesWhere returns a phrase such as "node a" or "nodes a, b", or "" if no node matches.
func nodesWhere(report *client.KeysReport, matches func(client.NodeKeys) bool) string {
	var names []string
	for _, n := range report.Nodes {
		if matches(n) {
			names = append(names, n.Name)
		}
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return "node " + names[0]
	}
	return "nodes " + strings.Join(names, ", ")
}

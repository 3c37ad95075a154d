package servercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/joinhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/protocol/nodejoin"
	"github.com/guardyn-edge/guardyn/seal"
)

// nodeUpdate is how gdn join would change a server that is already a node.
type nodeUpdate struct {
	address      string
	fleet        nodejoin.Response
	running      bool
	inContact    bool
	stored, next map[string]string
	// base holds the fleet's settings on which next builds.
	base map[string]string
}

// changed returns the names of the settings that the update changes.
func (u *nodeUpdate) changed() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(u.next)), func(name string) bool { return u.next[name] == u.stored[name] })
}

// update brings the settings, keys and control plane of a node up to date. It never touches its state.
func (j *joiner) update(ctx context.Context, stored map[string]string) error {
	u, err := j.planUpdate(ctx, stored)
	if err != nil {
		return err
	}
	j.printUpdate(u)
	j.use(u.next)
	unchanged := len(u.changed()) == 0 && u.fleet.Registered != ""
	if !unchanged {
		if err := j.reviewUpdate(ctx, u); err != nil {
			return err
		}
	}
	if j.dryRun {
		j.Printf("dry run: nothing was changed\n")
		return nil
	}
	before := j.home.FleetSettings()
	if u.fleet.Registered == "" {
		if err := j.registerAgain(ctx, u); err != nil {
			return err
		}
	}
	if err := j.home.Update(u.next, u.base); err != nil {
		return unusableHome(err)
	}
	j.use(u.next)
	j.unpublished = !u.fleet.Published
	switch {
	case !u.running:
		return j.start(ctx)
	case unchanged && u.inContact:
		j.Printf("node %s is up to date\n", u.fleet.Registered)
		return nil
	}
	if err := j.home.Restart(ctx); err != nil {
		// Settings with which the node cannot start must not wait for the next reboot.
		return cmdutil.Hint(errors.Join(err, j.home.Update(u.stored, before)), "the node keeps its earlier settings; fix the cause, and repeat the command")
	}
	return j.reportUpdate(ctx)
}

// planUpdate compares the node with its fleet, and changes nothing.
func (j *joiner) planUpdate(ctx context.Context, stored map[string]string) (*nodeUpdate, error) {
	trusted, err := seal.ParseTrustedKeys(stored[cmdutil.EnvPublicKeys])
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", j.home.EnvFile, cmdutil.EnvPublicKeys, err)
	}
	node, err := edgehost.Describe(ctx, j.home.StateDir)
	if err != nil && !errors.Is(err, restart.ErrNotRunning) {
		return nil, ExplainLocalServer(err)
	}
	u := &nodeUpdate{stored: stored, next: maps.Clone(stored), base: j.home.FleetSettings(), running: err == nil, inContact: node.ContactError == ""}
	if u.address, u.fleet, err = j.askFleet(ctx, stored, trusted); err != nil {
		return nil, err
	}
	// A restored server has the settings of its backup, which may not suit what the node serves. So a
	// command that names a control plane takes only its address and keys.
	if j.control == nil {
		fleet := fleetSettings(u.fleet)
		maps.Copy(u.next, mergeSettings(stored, u.base, fleet))
		u.base = fleet
	}
	maps.Copy(u.next, j.ownNodeSettings())
	keys := slices.Clone(u.fleet.PublicKeys)
	for _, key := range trusted.Keys() {
		// Without the key of its stored version, the node could not start.
		if key.ID() == node.SignedBy && !slices.Contains(keys, key.String()) {
			keys = append(keys, key.String())
		}
	}
	u.next[cmdutil.EnvPublicKeys] = strings.Join(keys, ",")
	u.next[cmdutil.EnvAPIURL], u.next[cmdutil.EnvAPITrust] = "https://"+u.address, trustSigningKey
	return u, nil
}

// askFleet sends the node's token only to a control plane that has one of its keys, or that of the join token.
func (j *joiner) askFleet(ctx context.Context, stored map[string]string, trusted seal.TrustedKeys) (string, nodejoin.Response, error) {
	addresses, pinned := j.control, trusted.Keys()
	if addresses == nil && stored[cmdutil.EnvAPITrust] != trustSigningKey {
		return "", nodejoin.Response{}, cmdutil.Hint(errors.New("this node was not set up by gdn join"),
			"edit %s, or run gdn join-token create on the first server, and the command that it prints here", j.home.EnvFile)
	}
	if addresses == nil {
		addresses = []string{strings.Trim(strings.TrimPrefix(stored[cmdutil.EnvAPIURL], "https:"), "/")}
	}
	if j.hasToken() {
		pinned = []seal.PublicKey{j.token.Signer}
	}
	request := nodejoin.Request{Secret: j.token.Secret, NodeToken: stored[cmdutil.EnvNodeToken], DryRun: true}
	address, fleet, err := findControlPlane(ctx, addresses, request, pinned)
	if err == nil && fleet.Registered == "" && !trusted.Has(j.token.Signer.ID()) {
		err = cmdutil.Hint(errors.New("the token is from another fleet: its control plane does not know this node, and has another signing key"),
			"this node may have the only copy of its zones, so save them with gdn export -o DIR; "+
				"to leave its fleet, take visitors off it, stop it, move %s and %s away, and repeat the command", j.home.EnvFile, j.home.StateDir)
	}
	return address, fleet, err
}

func (j *joiner) printUpdate(u *nodeUpdate) {
	for _, name := range u.changed() {
		j.Printf("%s: %s → %s\n", name, showSetting(name, u.stored[name]), showSetting(name, u.next[name]))
	}
	fleet := fleetSettings(u.fleet)
	for _, name := range slices.Sorted(maps.Keys(fleet)) {
		if u.next[name] != fleet[name] {
			j.Printf("%s is %s here, and %s in the fleet\n", name, showSetting(name, u.next[name]), showSetting(name, fleet[name]))
		}
	}
	if u.fleet.Registered == "" {
		j.Printf("the control plane does not know this node; it joins again as %s, and keeps what it serves\n", j.name)
	}
}

func showSetting(name, value string) string {
	if name == cmdutil.EnvIdentities {
		return "(secret)"
	}
	keys, err := seal.ParseTrustedKeys(value)
	if name != cmdutil.EnvPublicKeys || err != nil {
		return cmp.Or(value, "unset")
	}
	var ids []string
	for _, id := range keys.IDs() {
		ids = append(ids, "key "+string(id))
	}
	return strings.Join(ids, ", ")
}

// reviewUpdate tests the live sites against the new settings. Only a person can choose to break one.
func (j *joiner) reviewUpdate(ctx context.Context, u *nodeUpdate) error {
	cfg, err := j.edgeConfig()
	if err != nil {
		return err
	}
	var check edgehost.SettingsCheck
	if u.running {
		if check, err = edgehost.RequestSettingsCheck(ctx, j.home.StateDir, edgehost.SiteSettingsOf(cfg)); err != nil {
			return err
		}
		j.warnOfRefusedSites(check, allowByJoin)
	}
	confirmed := !check.Worse
	if j.Interactive() && !j.dryRun {
		confirmed = j.Prompter(ctx)("Update this node?")
	}
	if !confirmed && !j.dryRun {
		return errors.New("not confirmed on a terminal; nothing was changed")
	}
	return nil
}

// registerAgain redeems the join token for a node that the control plane does not know.
func (j *joiner) registerAgain(ctx context.Context, u *nodeUpdate) error {
	// The response has the only copy of the node's token, so the file must be writable, and an interrupt waits.
	if err := j.home.Update(u.stored, u.base); err != nil {
		return unusableHome(err)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), joinTimeout)
	defer cancel()
	request := nodejoin.Request{Secret: j.token.Secret, Name: j.name, NodeToken: u.stored[cmdutil.EnvNodeToken]}
	response, err := nodejoin.Send(ctx, u.address, request, j.token.Signer)
	if err != nil {
		return fmt.Errorf("join as %s: %w", j.name, err)
	}
	token := cmp.Or(response.NodeToken, request.NodeToken)
	u.stored[cmdutil.EnvNodeToken], u.next[cmdutil.EnvNodeToken] = token, token
	return nil
}

// reportUpdate checks that the new process has reached its control plane.
func (j *joiner) reportUpdate(ctx context.Context) error {
	node, err := edgehost.Describe(ctx, j.home.StateDir)
	if err != nil {
		return err
	}
	if node.ContactError != "" {
		return cmdutil.Hint(fmt.Errorf("the node has restarted, but has no contact with %s: %s", node.ControlPlane, node.ContactError),
			"check that it takes its settings from %s", j.home.EnvFile)
	}
	j.Printf("✓ updated node %s, and restarted it without dropping connections\n", node.Name)
	if j.control != nil {
		j.Printf("after a restore, gdn status on the first server shows the next step\n")
	}
	return nil
}

// OutdatedSettings returns the names of the settings that gdn join would change on the node in home.
func (a *Commands) OutdatedSettings(ctx context.Context, home joinhost.Home) ([]string, error) {
	stored, err := home.Read(cmdutil.KnownEnviron())
	if err != nil {
		return nil, err
	}
	if stored[cmdutil.EnvAPITrust] != trustSigningKey {
		return nil, errors.New("this node was not set up by gdn join")
	}
	u, err := (&joiner{Commands: a, home: home}).planUpdate(ctx, stored)
	if err != nil {
		return nil, err
	}
	return u.changed(), nil
}

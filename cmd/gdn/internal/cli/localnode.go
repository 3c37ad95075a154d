package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/joinhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/restart"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/doctor"
	"github.com/guardyn-edge/guardyn/internal/config/gitops"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
	"github.com/guardyn-edge/guardyn/zone"
)

// A server that is only a node has no user token for the control plane. gdn status, gdn doctor and
// gdn export then ask the node itself.

// findNode returns the node of this machine, whether it is running or not.
func (a *app) findNode() (joinhost.Home, bool) {
	dirs := []string{defaultStateDir, a.knownNode(), packagedStateDir}
	if dir := a.Getenv(envStateDir); dir != "" {
		dirs = []string{dir}
	}
	for _, dir := range dirs {
		home, err := joinhost.InDirectory(dir)
		if dir == "" || err != nil {
			continue
		}
		marker := home.EnvFile
		if packaged, installed := joinhost.Packaged(); installed && packaged.StateDir == home.StateDir {
			home, marker = packaged, packaged.StateDir // the package installs the file on every server
		}
		if _, err := os.Stat(marker); !errors.Is(err, fs.ErrNotExist) || restart.Ping(home.StateDir) == nil {
			return home, true
		}
	}
	return joinhost.Home{}, false
}

// knownNode returns the directory in which gdn join last started a node, or "".
func (a *app) knownNode() string {
	saved, err := a.readContexts()
	if err != nil {
		return ""
	}
	return saved.Node
}

// onlyNode returns the node of this machine, unless a control plane or a token is selected.
func (a *app) onlyNode() (joinhost.Home, bool) {
	t, err := a.selectTarget()
	// A node's own environment, as in a pod, names its control plane but has no user token.
	isNodeEnvironment := a.Getenv(envStateDir) != "" && a.Getenv(envAPIURL) != ""
	selectsAPI := a.apiURL != "" || a.context != "" || t.ownToken
	if err == nil && isNodeEnvironment && !selectsAPI {
		return a.findNode()
	}
	named := a.apiURL != "" || a.Getenv(envAPIURL) != ""
	if err != nil || named || t.ownToken || t.savedContext != (savedContext{URL: localhost.Default(defaultAPIURL)}) {
		return joinhost.Home{}, false
	}
	return a.findNode()
}

func explainNode(err error, home joinhost.Home) error {
	switch {
	case !errors.Is(err, restart.ErrNotRunning):
		return explainLocalServer(err)
	case home.Service:
		return hint(err, "start the node, which needs no control plane: systemctl start %s", joinhost.Unit)
	}
	return hint(err, "start the node, which needs no control plane: gdn edge --env-file %s", remedy.Quote(home.EnvFile))
}

// checkNode describes the node, its control plane and its settings.
func (a *app) checkNode(ctx context.Context, home joinhost.Home) (edgehost.Description, []doctor.Step, error) {
	node, err := edgehost.Describe(ctx, home.StateDir)
	if err != nil {
		return node, nil, explainNode(err, home)
	}
	steps := []doctor.Step{servingStep(node), contactStep(node)}
	if node.ContactError != "" {
		return node, steps, nil
	}
	settings := doctor.Step{Name: "settings", Status: doctor.OK, Observed: "gdn join has nothing to update"}
	switch outdated, err := a.outdatedSettings(ctx, home); {
	case err != nil:
		settings.Status, settings.Observed = doctor.Skipped, "not compared with the fleet's: "+err.Error()
	case len(outdated) > 0:
		settings.Status, settings.Observed = doctor.Warning, "the fleet has changed "+join(outdated)
		settings.Fix = "run gdn join, which shows the values and updates this node"
	}
	return node, append(steps, settings), nil
}

func servingStep(node edgehost.Description) doctor.Step {
	s := doctor.Step{Name: "node", Status: doctor.OK}
	s.Observed = fmt.Sprintf("%s serves version %d with %s", cmp.Or(node.Name, "this node"), node.Version, count(node.Zones, "zone"))
	if node.Held {
		s.Observed = cmp.Or(node.Name, "this node") + " is on hold"
	}
	switch {
	case node.Unready != "":
		s.Status, s.Observed = doctor.Failed, "not ready: "+node.Unready
	case node.LastError != "":
		s.Status, s.Observed = doctor.Failed, s.Observed+", and reports: "+node.LastError
	}
	return s
}

func contactStep(node edgehost.Description) doctor.Step {
	s := doctor.Step{Name: "control_plane", Status: doctor.Failed, Observed: node.ControlPlane}
	switch {
	case node.Unknown:
		s.Observed += " does not know this node, which gets no changes or certificates"
		s.Fix = "run gdn join-token create there, and the command that it prints here; the node keeps what it serves"
	case node.ContactError != "":
		s.Observed += " cannot be reached, so this node gets no changes or certificates: " + node.ContactError
		s.Fix = "start it; if it has a new address, run gdn join ADDRESS here; if it is lost without a backup, run gdn export -o DIR here"
	case node.Ahead:
		s.Observed += " has lost the version that this node serves"
		s.Fix = "run gdn recover --adopt there to keep it"
	default:
		s.Status, s.Observed = doctor.OK, s.Observed+" responds, and knows this node"
	}
	return s
}

func (a *app) printNodeStatus(ctx context.Context, home joinhost.Home) error {
	node, steps, err := a.checkNode(ctx, home)
	if err != nil {
		return err
	}
	if a.json {
		return a.printJSON(map[string]edgehost.Description{"node": node})
	}
	for _, s := range steps {
		a.printf("%-14s %s\n", s.Name, s.Observed)
		if s.Fix != "" {
			a.printf("%-14s fix: %s\n", "", s.Fix)
		}
	}
	a.printf("This server is a node. For the state of the zones, run gdn status on the first server.\n")
	return nil
}

func (a *app) diagnoseNode(ctx context.Context, home joinhost.Home) error {
	_, steps, err := a.checkNode(ctx, home)
	if err != nil {
		return err
	}
	check, err := edgehost.RequestSiteCheck(ctx, home.StateDir)
	if err != nil {
		return err
	}
	sites := doctor.Step{Name: "sites", Status: doctor.OK, Observed: count(check.Passed, "site") + " passed the check of origins, files and certificates"}
	switch {
	case check.Unready != "":
		sites.Status, sites.Observed = doctor.Skipped, "the node is not ready"
	case check.Skipped > 0:
		sites.Status, sites.Observed = doctor.Skipped, sites.Observed+"; the time ran out for "+count(check.Skipped, "site")
	}
	steps = append(steps, sites)
	for _, site := range check.Failing {
		for _, cause := range site.Causes {
			steps = append(steps, doctor.Step{Name: "site", Host: site.Host, Status: doctor.Failed, Observed: cause})
		}
	}
	return a.printDiagnosis(&doctor.Report{Steps: steps})
}

const nodeExportGaps = `note: these are the zones of all workspaces in version %d, as this node serves them. The files lack:
  users, tokens, workspaces, history, origin grants and the server's settings
  unpublished edits, the newest dynamic updates, descriptions of rules, and disabled rules and origins
  automatic certificates, which a new server orders again
  DNSSEC and TSIG keys; remove a signed zone's DS record before a new server answers for it
Uploaded keys and function secrets stay encrypted. Upload them again, or give the new server this
node's ` + envIdentities + ` and its recipient.
`

// exportFromNode writes the named zones of the node, or all of them.
func (a *app) exportFromNode(ctx context.Context, home joinhost.Home, names []string, dir string) error {
	export, err := edgehost.RequestExport(ctx, home.StateDir)
	if err != nil {
		return explainNode(err, home)
	}
	documents := map[string][]byte{}
	for _, z := range export.Zones {
		documents[z.Name] = z.Document
	}
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(documents))
	}
	err = a.writeZones(names, dir, func(text string) (*gitops.Zone, error) {
		name, err := zone.ParseName(text)
		if err != nil || documents[name.String()] == nil {
			return nil, errors.New("this node does not serve it")
		}
		var r gitops.Reader
		r.AddJSON(text, documents[name.String()])
		zones, problems := r.Zones()
		if len(problems) > 0 {
			return nil, errors.New(problems[0].Message)
		}
		return zones[0], nil
	})
	if err == nil {
		a.notef(nodeExportGaps, export.Version)
	}
	return err
}

package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/servercmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/joinhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/doctor"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

// A server that is only a node has no user token for the control plane. gdn status, gdn doctor and
// gdn export then ask the node itself.

func explainNode(err error, home joinhost.Home) error {
	switch {
	case !errors.Is(err, restart.ErrNotRunning):
		return servercmd.ExplainLocalServer(err)
	case home.Service:
		return cmdutil.Hint(err, "start the node, which needs no control plane: systemctl start %s", joinhost.Unit)
	}
	return cmdutil.Hint(err, "start the node, which needs no control plane: gdn edge --env-file %s", remedy.Quote(home.EnvFile))
}

// checkNode describes the node, its control plane and its settings.
func (a *Commands) checkNode(ctx context.Context, home joinhost.Home) (edgehost.Description, []doctor.Step, error) {
	node, err := edgehost.Describe(ctx, home.StateDir)
	if err != nil {
		return node, nil, explainNode(err, home)
	}
	steps := []doctor.Step{servingStep(node), contactStep(node)}
	if node.ContactError != "" {
		return node, steps, nil
	}
	settings := doctor.Step{Name: "settings", Status: doctor.OK, Observed: "gdn join has nothing to update"}
	switch outdated, err := a.Server.OutdatedSettings(ctx, home); {
	case err != nil:
		settings.Status, settings.Observed = doctor.Skipped, "not compared with the fleet's: "+err.Error()
	case len(outdated) > 0:
		settings.Status, settings.Observed = doctor.Warning, "the fleet has changed "+cmdutil.Join(outdated)
		settings.Fix = "run gdn join, which shows the values and updates this node"
	}
	return node, append(steps, settings), nil
}

func servingStep(node edgehost.Description) doctor.Step {
	s := doctor.Step{Name: "node", Status: doctor.OK}
	s.Observed = fmt.Sprintf("%s serves version %d with %s", cmp.Or(node.Name, "this node"), node.Version, cmdutil.Count(node.Zones, "zone"))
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

func (a *Commands) printNodeStatus(ctx context.Context, home joinhost.Home) error {
	node, steps, err := a.checkNode(ctx, home)
	if err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(map[string]edgehost.Description{"node": node})
	}
	for _, s := range steps {
		a.Printf("%-14s %s\n", s.Name, s.Observed)
		if s.Fix != "" {
			a.Printf("%-14s fix: %s\n", "", s.Fix)
		}
	}
	a.Printf("This server is a node. For the state of the zones, run gdn status on the first server.\n")
	return nil
}

func (a *Commands) diagnoseNode(ctx context.Context, home joinhost.Home) error {
	_, steps, err := a.checkNode(ctx, home)
	if err != nil {
		return err
	}
	check, err := edgehost.RequestSiteCheck(ctx, home.StateDir)
	if err != nil {
		return err
	}
	sites := doctor.Step{Name: "sites", Status: doctor.OK, Observed: cmdutil.Count(check.Passed, "site") + " passed the check of origins, files and certificates"}
	switch {
	case check.Unready != "":
		sites.Status, sites.Observed = doctor.Skipped, "the node is not ready"
	case check.Skipped > 0:
		sites.Status, sites.Observed = doctor.Skipped, sites.Observed+"; the time ran out for "+cmdutil.Count(check.Skipped, "site")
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
node's ` + cmdutil.EnvIdentities + ` and its recipient.
`

// exportFromNode writes the named zones of the node, or all of them.
func (a *Commands) exportFromNode(ctx context.Context, home joinhost.Home, names []string, dir string) error {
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
	out := &zoneExport{dir: dir, files: map[string][]byte{}}
	for _, name := range names {
		z, err := servedZone(documents, name)
		if err != nil {
			return fmt.Errorf("zone %s: %w", name, err)
		}
		if err := a.addZone(out, z); err != nil {
			return err
		}
	}
	err = a.writeExport(out)
	if err == nil {
		a.Notef(nodeExportGaps, export.Version)
	}
	return err
}

// servedZone decodes the zone whose name is text. documents has the JSON of each of the node's zones, by name.
func servedZone(documents map[string][]byte, text string) (*gitops.Zone, error) {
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
}

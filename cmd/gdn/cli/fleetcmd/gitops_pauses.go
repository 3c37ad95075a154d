package fleetcmd

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
)

// This file decides which pauses an export has. A sync of the exported file must end none of them.

// markPausesOfSyncs makes the export of z keep each pause that a file without it would end. A dry run of
// such a file names the others.
func markPausesOfSyncs(ctx context.Context, c *client.Client, z *gitops.Zone) error {
	paused := z.Paused()
	if len(paused) == 0 {
		return nil
	}
	z.SetsMaintenance = map[string]bool{} // the document of a published version has the key for every pause
	document, err := z.Export(nil)
	if err != nil {
		return err
	}

	var warnings []client.Problem
	request := client.SyncRequest{Files: []client.SyncFile{{Name: z.Name.String(), JSON: document}}}
	if diff, err := c.SyncDiff(ctx, request); err == nil { // otherwise the file has every pause, which ends none
		warnings = diff.Warnings
	}
	for _, host := range paused {
		isKept := func(w client.Problem) bool { return w.Code == gitops.CodeMaintenanceKept && w.Object == "site "+host }
		z.SetsMaintenance[host] = !slices.ContainsFunc(warnings, isKept)
	}
	return nil
}

// noteExportedPauses points out what a zone's file lacks.
func (a *Commands) noteExportedPauses(z *gitops.Zone) {
	omitted := slices.DeleteFunc(z.Paused(), func(host string) bool { return z.SetsMaintenance[host] })
	if len(omitted) > 0 && !a.JSON {
		a.Notef("note: the file does not say that %s is paused; a sync keeps that pause, but a new server would serve the site\n", cmdutil.Join(omitted))
	}
}

package zonecmd

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

const tlsExitHelp = `

Exit codes with --now:

  0  every connected node serves the change, and there is at least one` + publishcmd.FailureExitHelp

func tlsOperation(host string, h zone.TLSHost) (client.Operation, error) {
	value, err := json.Marshal(h)
	return client.Operation{Op: "set", Kind: kinds.TLSHost.ID, Name: host, Value: value}, err
}

// An upload is a TLS host to publish.
type upload struct {
	next  zone.TLSHost
	saved *zone.TLSHost // what next replaces, if known
	// replacesManaged means that next would replace a managed certificate without --force.
	replacesManaged bool
}

func (a *Commands) publishUpload(ctx context.Context, c *client.Client, zoneName, host string, u upload, f publishcmd.ChangeFlags) error {
	name := Absolute(zoneName, host)
	a.noteFallback(name, u.next)
	if !a.JSON {
		a.Printf("%s: uploading %s\n", name, uploadEnd(u.next))
	}
	return a.publishTLSHost(ctx, c, zoneName, host, u, f)
}

// noteFallback explains an upload that leaves its host managed.
func (a *Commands) noteFallback(host string, next zone.TLSHost) {
	if next.Managed && !a.JSON {
		a.Notef("note: %s stays managed, with this certificate as its fallback; --force ends that\n", host)
	}
}

// hasIssuedCertificate reports whether a CA has issued a managed certificate for host.
func hasIssuedCertificate(ctx context.Context, c *client.Client, zoneName, host string) (bool, error) {
	managed, err := listCertificates(ctx, c, zoneName, false)
	if err != nil {
		return false, fmt.Errorf("read the managed certificate of %s: %w", host, err)
	}
	isIssued := func(s client.Certificate) bool { return strings.EqualFold(s.Host, host) && !s.NotAfter.IsZero() }
	return slices.ContainsFunc(managed, isIssued), nil
}

// isPublished reports whether the live zone is known to have h.
func isPublished(ctx context.Context, c *client.Client, zoneName, host string, h zone.TLSHost) bool {
	op, err := tlsOperation(host, h)
	if err != nil {
		return false
	}
	preview, err := c.ChangeZone(ctx, zoneName, client.ChangeSet{Operations: []client.Operation{op}, DryRun: true})
	return err == nil && preview.Plan != nil && len(preview.Plan.Zones) == 0
}

// publishTLSHost publishes one TLS host as a change set.
func (a *Commands) publishTLSHost(ctx context.Context, c *client.Client, zoneName, host string, u upload, f publishcmd.ChangeFlags) error {
	op, err := tlsOperation(host, u.next)
	if err != nil {
		return err
	}
	// An ordinary renewal needs no check, so it also works before the control plane is upgraded.
	isOlder := u.saved != nil && change.IsOlderUpload(u.next, *u.saved)
	if isOlder { // the newer certificate may be only a draft
		isOlder = isPublished(ctx, c, zoneName, host, *u.saved)
	}
	if !f.AcceptDisruption && (isOlder || u.replacesManaged) {
		c = c.RequireAdmission()
		op.KeepManaged = u.replacesManaged
	}
	w := a.NewChangeWait(c, f.Limit)
	w.NeedsNode = true // nobody reads a hook's output unless it fails
	err = w.Publish(ctx, zoneName, op, kinds.TLSHost.Title(Absolute(zoneName, host)), f)
	if !a.Now && cmdutil.RefusalOf(err).Code == change.CodeRolledBack && len(publishcmd.StoppingEffects(err).Effects) == 0 {
		return cmdutil.Hint(cmdutil.RefusalOf(err), "get a new certificate, or have an operator repeat this command with --accept-rolled-back")
	}
	if err == nil && u.next.Managed && !a.JSON {
		a.Notef("note: the certificate is ordered separately; gdn tls status shows its state\n")
	}
	return err
}

// nodesServe reports whether h is known to be live on all nodes. A hook that runs every day then needs
// no change, which would wait for a freeze or a trial.
func nodesServe(ctx context.Context, c *client.Client, zoneName, host string, h zone.TLSHost) bool {
	if !isPublished(ctx, c, zoneName, host, h) {
		return false
	}
	status, err := c.ZoneStatus(ctx, zoneName)
	if err != nil {
		return false
	}
	return status.Delivery.Nodes > 0 && status.Delivery.Serving == status.Delivery.Nodes
}

package publishcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/config/gitops"
	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

// ZoneBeforeEdit returns the saved zone that a site command is about to edit, if the user may be asked
// about the edit. Otherwise, and if there is no such zone yet, it returns nil.
func (a *Publisher) ZoneBeforeEdit(ctx context.Context, c *client.Client, host, zoneName string, o SiteOutput) (*gitops.Zone, error) {
	name, err := zone.ParseName(host)
	if !o.Publishes || !a.Interactive() || err != nil { // the edit itself reports an invalid host
		return nil, nil
	}
	candidates := []string{zoneName}
	if zoneName == "" {
		candidates = nil
		for ; !name.IsZero(); name = name.Parent() {
			candidates = append(candidates, name.String())
		}
	}
	for _, candidate := range candidates {
		z, err := a.readZone(ctx, c, candidate)
		if status := cmdutil.RefusalOf(err).Status; status < http.StatusBadRequest || status >= http.StatusInternalServerError {
			return z, err
		}
	}
	return nil, nil
}

// A SavedEdit is what one command has done to a saved zone.
type SavedEdit struct {
	Zone    string
	Host    string // empty unless the command edits a site
	Created bool   // the command has created the zone
	// Before and after are read only if the user may be asked about the edit.
	Before, after *gitops.Zone
}

// takeBack reverses an edit that the user has declined, and returns the command's error.
func (e *SavedEdit) takeBack(ctx context.Context, c *client.Client) error {
	// An interrupt declines too, and must not leave the edit behind.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), nodesTimeout)
	defer cancel()
	subject := cmp.Or(e.Host, e.Zone)
	if err := e.reverse(ctx, c); err != nil {
		return cmdutil.Hint(fmt.Errorf("nothing was published, but the edit of %s could not be taken back: %w", subject, err),
			"gdn plan -v shows the saved edits and their editors; %s drops those of %s", e.discardCommand(), subject)
	}
	return fmt.Errorf("nothing was published, and the edit of %s was taken back", subject)
}

// discardCommand returns the command that drops the saved edits of the same site, or of the checks.
func (e *SavedEdit) discardCommand() string {
	return remedy.DiscardCommand(e.Zone, cmp.Or(e.Host, kinds.Settings.Noun))
}

var errEditedConcurrently = errors.New("someone else has edited the zone too")

func (e *SavedEdit) reverse(ctx context.Context, c *client.Client) error {
	if e.Created {
		now, err := c.Zone(ctx, e.Zone)
		if err != nil {
			return err
		}
		if now.Revision != e.after.Revision {
			return errEditedConcurrently
		}
		return c.DeleteZone(ctx, now.ID)
	}
	// A site command saves once, so any further revision is another author's.
	if e.Before == nil || e.Before.ID != e.after.ID || e.after.Revision > e.Before.Revision+1 {
		return errEditedConcurrently
	}
	inverse, err := editsBetween(e.after, e.Before)
	if err != nil || len(inverse) == 0 {
		return err
	}
	set := client.ChangeSet{Publish: new(false)}
	for _, edit := range inverse {
		set.Operations = append(set.Operations, operationFor(edit))
	}
	_, err = c.ChangeZone(ctx, e.Zone, set)
	return err
}

func editsBetween(from, to *gitops.Zone) ([]change.Edit, error) {
	var sides []*zone.Zone
	for _, z := range []*gitops.Zone{from, to} {
		config, err := z.Config()
		if err != nil {
			return nil, err
		}
		config.Records = slices.SortedFunc(slices.Values(config.Records), zone.Record.Compare)
		sides = append(sides, config)
	}
	return change.Between(sides[0], sides[1])
}

// operationFor returns an operation that makes an edit, unless its item has changed since.
func operationFor(e change.Edit) client.Operation {
	op := client.Operation{Op: string(change.Delete), Kind: e.Kind, Name: e.Name, Value: e.After.JSON()}
	op.If = &client.Precondition{Exists: new(e.Before.Exists()), Value: e.Before.JSON()}
	if e.After.Exists() {
		op.Op = string(change.Set)
	}
	if !e.IsRecords() {
		return op
	}
	op.Name, op.Type = e.Name+".", e.Type.String()
	for _, r := range e.Before.Records {
		op.If.Contents = append(op.If.Contents, r.Content)
	}
	for _, r := range e.After.Records {
		op.Contents = append(op.Contents, r.Content)
		op.TTL, op.ZeroTTL, op.Proxied = &r.TTL, r.ZeroTTL, &r.Proxied
	}
	return op
}

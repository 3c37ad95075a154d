package publishcmd

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// ReadAttempts limits attempts to read a zone that is being edited concurrently.
const ReadAttempts = 5

// SavedZones yields the saved zone whose name or ID is only. If only is empty, it yields every saved
// zone. It stops after an error.
func SavedZones(ctx context.Context, c *client.Client, only string) iter.Seq2[*gitops.Zone, error] {
	// Convert the whole page before yielding a zone, so that the response's memory can be freed meanwhile.
	return client.All(ctx, func(ctx context.Context, o client.PageOptions) (*client.Page[*gitops.Zone], error) {
		contents, err := c.ZoneContents(ctx, only, o)
		if err != nil {
			return nil, explainUnreadZones(ctx, c, err)
		}
		zones := &client.Page[*gitops.Zone]{Next: contents.Next}
		for _, content := range contents.Items {
			z, err := zoneOf(content)
			if err != nil {
				return nil, fmt.Errorf("invalid zone %s from the control plane: %w", content.Name, err)
			}
			zones.Items = append(zones.Items, z)
		}
		return zones, nil
	})
}

// explainUnreadZones replaces the error of a control plane that lacks the route, which would blame the token.
func explainUnreadZones(ctx context.Context, c *client.Client, err error) error {
	who, whoErr := c.Whoami(ctx)
	if whoErr != nil || who.Admission >= client.Admission {
		return err
	}
	outdated := &client.Error{
		Status: http.StatusUpgradeRequired, Code: client.CodeOutdated,
		Detail: "the control plane is older than this client, and cannot return whole zones",
	}
	return cmdutil.Hint(outdated, "upgrade the control plane first, or export a published version with --version")
}

func zoneOf(content client.ZoneContent) (*gitops.Zone, error) {
	apex, err := zone.ParseName(content.Name)
	if err != nil {
		return nil, err
	}
	z := gitops.NewZone(apex)
	z.ID, z.Revision = zone.ID(content.ID), content.Revision
	z.Records = slices.Grow(z.Records, len(content.Records))
	for _, r := range content.Records {
		text := zone.RecordText{Name: r.Name, Type: r.Type, Content: r.Content, TTL: r.TTL, Proxied: r.Proxied, ZeroTTL: r.ZeroTTL}
		if t, err := zone.ParseRRType(r.Type); err == nil {
			text.Content = zone.WrittenContent(t, r.Content)
		}
		record, err := text.Parse(apex)
		if err != nil {
			return nil, fmt.Errorf("record %s %s %s: %w", r.Name, r.Type, r.Content, err)
		}
		z.Records = append(z.Records, record)
	}
	gitops.SortRecords(z.Records, apex)
	for _, o := range content.Objects {
		k, err := kinds.Lookup(o.Kind)
		if err != nil {
			return nil, err
		}
		z.Objects[gitops.ObjectKey{Kind: k, Name: o.Name}] = o.Value
	}
	return z, nil
}

// ObjectLister returns one page of a zone's objects of one kind.
type ObjectLister[S any] func(ctx context.Context, zone string, o client.PageOptions) (*client.Page[client.Object[S]], error)

func (list ObjectLister[S]) All(ctx context.Context, zone string) ([]client.Object[S], error) {
	return cmdutil.Collect(ctx, 0, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Object[S]], error) {
		return list(ctx, zone, o)
	})
}

// Names lists the names of a zone's objects of one kind.
func Names[S any](ctx context.Context, zone string, list ObjectLister[S]) ([]string, error) {
	all, err := list.All(ctx, zone)
	if err != nil {
		return nil, err
	}
	out := make([]string, len(all))
	for i, o := range all {
		out[i] = o.Name
	}
	return out, nil
}

func RecordLine(r client.Record) string {
	line := fmt.Sprintf("%s %d %s %s", r.Name, r.TTL, r.Type, r.Content)
	if r.Proxied {
		line += " (proxied)"
	}
	return line
}

func (a *Publisher) Records(ctx context.Context, c *client.Client, zone string, f client.RecordFilter) ([]client.Record, error) {
	return cmdutil.Collect(ctx, 0, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Record], error) {
		return c.Records(ctx, zone, f, o)
	})
}

package publishcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// ReadAttempts limits attempts to read a zone that is being edited concurrently.
const ReadAttempts = 5

// readZone returns a consistent copy of a zone. It retries until the zone's revision is the same
// before and after reading.
func (a *Publisher) readZone(ctx context.Context, c *client.Client, name string) (*gitops.Zone, error) {
	before, err := c.Zone(ctx, name)
	if err != nil {
		return nil, err
	}
	for range ReadAttempts {
		state, err := a.readZoneOnce(ctx, c, before.Name)
		var problem *client.Error
		if err != nil && (!errors.As(err, &problem) || problem.Status != http.StatusNotFound) {
			return nil, err
		}
		// A 404 for a listed object indicates a concurrent edit. This call also detects deletion of
		// the zone.
		after, zoneErr := c.Zone(ctx, before.ID)
		if zoneErr != nil {
			return nil, zoneErr
		}
		if err == nil && after.Revision == before.Revision {
			state.ID, state.Revision = zone.ID(after.ID), after.Revision
			return state, nil
		}
		before = after
	}
	return nil, cmdutil.Hint(fmt.Errorf("zone %s kept changing while it was being read", before.Name), "try again")
}

func (a *Publisher) readZoneOnce(ctx context.Context, c *client.Client, name string) (*gitops.Zone, error) {
	parsed, err := zone.ParseName(name)
	if err != nil {
		return nil, fmt.Errorf("invalid zone name from the control plane: %w", err)
	}
	s := gitops.NewZone(parsed)
	records, err := a.Records(ctx, c, name, client.RecordFilter{})
	if err != nil {
		return nil, err
	}
	for _, r := range records {
		content := r.Content
		if t, err := zone.ParseRRType(r.Type); err == nil {
			content = zone.WrittenContent(t, content)
		}
		record, err := zone.RecordText{
			Name: r.Name + ".", Type: r.Type, Content: content, TTL: r.TTL, Proxied: r.Proxied, ZeroTTL: r.ZeroTTL,
		}.Parse(parsed)
		if err != nil {
			return nil, fmt.Errorf("%s: invalid record %s from the control plane: %w", name, RecordLine(r), err)
		}
		s.Records = append(s.Records, record)
	}
	gitops.SortRecords(s.Records, parsed)
	for _, k := range kinds.All() {
		if err := readObjects(ctx, c, k, s); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// readObjects adds the saved objects of one kind to z.
func readObjects(ctx context.Context, c *client.Client, k *kinds.Kind, z *gitops.Zone) error {
	objects := rawObjects(c, k)
	if k.Singleton() {
		body, _, err := objects.Singleton(ctx, z.Name.String())
		if err == nil {
			z.Objects[gitops.ObjectKey{Kind: k, Name: kinds.SingletonName}] = *body
		}
		return err
	}
	all, err := Names(ctx, z.Name.String(), objects.List)
	if err != nil {
		return err
	}
	for _, name := range all {
		body, _, err := objects.Get(ctx, z.Name.String(), name)
		if err != nil {
			return err
		}
		if k.Envelope != "" {
			var fields map[string]jsontext.Value
			if err := json.Unmarshal(*body, &fields); err != nil {
				return fmt.Errorf("%s: %w", k.Title(name), err)
			}
			*body = fields[k.Envelope]
		}
		z.Objects[gitops.ObjectKey{Kind: k, Name: name}] = *body
	}
	return nil
}

// rawObjects accesses the objects of any kind as JSON.
func rawObjects(c *client.Client, k *kinds.Kind) client.Collection[jsontext.Value, jsontext.Value] {
	return client.Collection[jsontext.Value, jsontext.Value]{Client: c, Segment: k.Segment()}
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

package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/zone"
)

// Every method accepts either a zone's name or its ID.

// Zones lists the workspace's zones by name.
func (c *Client) Zones(ctx context.Context, o PageOptions) (*Page[Zone], error) {
	return get[Page[Zone]](ctx, c, "/v1/zones", o.values(nil))
}

// CreateZone creates an empty zone.
func (c *Client) CreateZone(ctx context.Context, z NewZone) (*Zone, error) {
	return exchange[Zone](ctx, c, http.MethodPost, "/v1/zones", z)
}

// Zone returns one zone.
func (c *Client) Zone(ctx context.Context, zone string) (*Zone, error) {
	return get[Zone](ctx, c, path("v1", "zones", zone), nil)
}

// DeleteZone deletes a zone and everything in it.
func (c *Client) DeleteZone(ctx context.Context, zone string) error {
	return c.delete(ctx, path("v1", "zones", zone), WriteOptions{})
}

// DeleteZoneAccepting is like [Client.DeleteZone], with the [ImpactEffect.Accept] values of intended effects.
// Deleting an unpublished zone needs them if colleagues have edited it.
func (c *Client) DeleteZoneAccepting(ctx context.Context, zone string, accept []string) error {
	q := url.Values{}
	if len(accept) > 0 {
		q.Set("accept", strings.Join(accept, ","))
	}
	_, err := c.conn.Do(ctx, httpapi.Request{Method: http.MethodDelete, Path: path("v1", "zones", zone), Query: q}, nil)
	return err
}

// Records lists a zone's records by name, type and content.
func (c *Client) Records(ctx context.Context, zone string, f RecordFilter, o PageOptions) (*Page[Record], error) {
	q := url.Values{}
	if f.Name != "" {
		q.Set("name", f.Name)
	}
	if f.Search != "" {
		q.Set("search", f.Search)
	}
	if f.Type != "" {
		q.Set("type", f.Type)
	}
	return get[Page[Record]](ctx, c, path("v1", "zones", zone, "records"), o.values(q))
}

// AddRecord adds a record and returns it normalized.
func (c *Client) AddRecord(ctx context.Context, zone string, r RecordEdit) (*Record, error) {
	return exchange[Record](ctx, c, http.MethodPost, path("v1", "zones", zone, "records"), r)
}

// UpdateRecord replaces the record with this id.
func (c *Client) UpdateRecord(ctx context.Context, zone, id string, r RecordEdit) (*Record, error) {
	return exchange[Record](ctx, c, http.MethodPut, path("v1", "zones", zone, "records", id), r)
}

// DeleteRecord deletes the record with this id.
func (c *Client) DeleteRecord(ctx context.Context, zone, id string) error {
	return c.delete(ctx, path("v1", "zones", zone, "records", id), WriteOptions{})
}

// ExportZone writes a zone file that ImportZone reads back to the same records.
func (c *Client) ExportZone(ctx context.Context, w io.Writer, zone string) error {
	resp, err := c.conn.Send(ctx, httpapi.Request{Method: http.MethodGet, Path: path("v1", "zones", zone, "export")})
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, err = io.Copy(w, resp.Body)
	return err
}

// Settings returns a zone's settings and their revision, which is 0 if they were never saved.
func (c *Client) Settings(ctx context.Context, name string) (*zone.Settings, int64, error) {
	return getObject[zone.Settings](ctx, c, path("v1", "zones", name, "settings"))
}

// PutSettings replaces a zone's settings and returns their normal form.
func (c *Client) PutSettings(ctx context.Context, name string, s zone.Settings, o WriteOptions) (*zone.Settings, int64, error) {
	return putObject(ctx, c, path("v1", "zones", name, "settings"), s, o)
}

// PatchSettings changes some of a zone's settings and returns all of them.
func (c *Client) PatchSettings(ctx context.Context, name string, p SettingsPatch, o WriteOptions) (*zone.Settings, int64, error) {
	out := new(zone.Settings)
	rev, err := c.conn.Do(ctx, httpapi.Request{
		Method: http.MethodPatch, Path: path("v1", "zones", name, "settings"), Body: p, Header: o.header(),
	}, out)
	if err != nil {
		return nil, 0, err
	}
	return out, rev, nil
}

// CachePolicy returns a zone's cache policy and its revision, which is 0 if it was never saved.
func (c *Client) CachePolicy(ctx context.Context, name string) (*zone.CachePolicy, int64, error) {
	return getObject[zone.CachePolicy](ctx, c, path("v1", "zones", name, "cache-policy"))
}

// PutCachePolicy replaces a zone's cache policy and returns its normal form.
func (c *Client) PutCachePolicy(ctx context.Context, name string, p zone.CachePolicy, o WriteOptions) (*zone.CachePolicy, int64, error) {
	return putObject(ctx, c, path("v1", "zones", name, "cache-policy"), p, o)
}

func (c *Client) delete(ctx context.Context, path string, o WriteOptions) error {
	_, err := c.conn.Do(ctx, httpapi.Request{Method: http.MethodDelete, Path: path, Header: o.header()}, nil)
	return err
}

func getObject[T any](ctx context.Context, c *Client, path string) (*T, int64, error) {
	out := new(T)
	rev, err := c.conn.Do(ctx, httpapi.Request{Method: http.MethodGet, Path: path}, out)
	if err != nil {
		return nil, 0, err
	}
	return out, rev, nil
}

func putObject[T any](ctx context.Context, c *Client, path string, v T, o WriteOptions) (*T, int64, error) {
	out := new(T)
	r := httpapi.Request{Method: http.MethodPut, Path: path, Header: o.header()}
	if o.Accept != nil {
		r.Query = url.Values{"accept": {strings.Join(*o.Accept, ",")}}
	}
	rev, err := c.conn.Do(ctx, replacement(r, v), out)
	if err != nil {
		return nil, 0, err
	}
	return out, rev, nil
}

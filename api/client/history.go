package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
)

// addTo adds s, which may be nil, to a query. An empty scope is sent too, so that the control plane
// rejects it instead of selecting every zone.
func (s *Scope) addTo(q url.Values) {
	if s == nil {
		return
	}
	if q.Set("workspace", s.Workspace); len(s.Zones) > 0 {
		q.Set("zones", strings.Join(s.Zones, ","))
	}
}

// ZoneStatus is like [Client.Config] for one zone. An operator can name a zone of any workspace.
func (c *Client) ZoneStatus(ctx context.Context, zone string) (*ConfigStatus, error) {
	return get[ConfigStatus](ctx, c, path("v1", "zones", zone, "status"), nil)
}

// ZoneHistory lists the versions that changed a zone, newest first. An operator can set all to
// search every workspace and to include authors and messages.
func (c *Client) ZoneHistory(ctx context.Context, zone string, all bool, o PageOptions) (*Page[ZoneVersion], error) {
	return get[Page[ZoneVersion]](ctx, c, path("v1", "zones", zone, "versions"), o.values(url.Values{"all": {strconv.FormatBool(all)}}))
}

// VersionZones lists the workspace's zones in a version, including those deleted since.
func (c *Client) VersionZones(ctx context.Context, version uint64) (*VersionZones, error) {
	return get[VersionZones](ctx, c, path("v1", "versions", strconv.FormatUint(version, 10), "zones"), nil)
}

// ZoneAt returns a zone as it was published in a version.
func (c *Client) ZoneAt(ctx context.Context, zone string, version uint64) (*ZoneDocument, error) {
	return get[ZoneDocument](ctx, c, path("v1", "zones", zone, "versions", strconv.FormatUint(version, 10)), nil)
}

// Discard resets a saved zone to the live version. It requires the editor role.
func (c *Client) Discard(ctx context.Context, zone string, r DiscardRequest) (*RestoreResult, error) {
	return exchange[RestoreResult](ctx, c, http.MethodPost, path("v1", "zones", zone, "discard"), r)
}

// RestoreZone loads a zone from an earlier version without publishing it, also if the zone was
// deleted. It requires the editor role.
func (c *Client) RestoreZone(ctx context.Context, zone string, r RestoreRequest) (*RestoreResult, error) {
	return exchange[RestoreResult](ctx, c, http.MethodPost, path("v1", "zones", zone, "restore"), r)
}

// Prune permanently deletes the content of old versions. Operators only.
func (c *Client) Prune(ctx context.Context, r PruneRequest) (*PruneResult, error) {
	return exchange[PruneResult](ctx, c, http.MethodPost, "/v1/config/history/prune", r)
}

// AutoPublish returns a workspace's automatic publishing mode. Operators only.
func (c *Client) AutoPublish(ctx context.Context, workspace string) (*AutoPublish, error) {
	return get[AutoPublish](ctx, c, path("v1", "workspaces", workspace, "auto-publish"), nil)
}

// PutAutoPublish sets a workspace's automatic publishing mode. Operators only.
func (c *Client) PutAutoPublish(ctx context.Context, workspace string, mode AutoPublish) (*AutoPublish, error) {
	return exchange[AutoPublish](ctx, c, http.MethodPut, path("v1", "workspaces", workspace, "auto-publish"), mode)
}

// VerifyHistory checks the stored versions for damage. It requires an operator's token.
func (c *Client) VerifyHistory(ctx context.Context) (*VerifyResult, error) {
	out := new(VerifyResult)
	if _, err := c.conn.Do(ctx, httpapi.Request{Method: http.MethodPost, Path: path("v1", "config", "history", "verify"), Bulk: true}, out); err != nil {
		return nil, err
	}
	return out, nil
}

package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
)

// Whoami returns the user, workspace and role of the client's token.
func (c *Client) Whoami(ctx context.Context) (*Whoami, error) {
	return get[Whoami](ctx, c, "/v1/whoami", nil)
}

// Config returns the live version and whether the workspace has unpublished changes.
func (c *Client) Config(ctx context.Context) (*ConfigStatus, error) {
	return get[ConfigStatus](ctx, c, "/v1/config", nil)
}

// SecretRecipient returns the public key used to encrypt TLS private keys before upload.
func (c *Client) SecretRecipient(ctx context.Context) (*SecretRecipient, error) {
	return get[SecretRecipient](ctx, c, "/v1/secrets/recipient", nil)
}

// Plan returns the changes that an apply would publish. Operators only.
func (c *Client) Plan(ctx context.Context, o PlanOptions) (*Plan, error) {
	return get[Plan](ctx, c, "/v1/config/plan", o.values())
}

func (o PlanOptions) values() url.Values {
	q := url.Values{}
	if o.HoldBroken {
		q.Set("hold_broken", "true")
	}
	o.Scope.addTo(q)
	if o.Verbose {
		q.Set("verbose", "true")
	}
	if o.ForApply {
		q.Set("for_apply", "true")
	}
	if o.Expect != "" {
		q.Set("expect", o.Expect)
	}
	return q
}

// Diff returns the verbose plan from one version to another. Only operators can leave zone empty to
// compare all zones.
func (c *Client) Diff(ctx context.Context, from, to uint64, zone string) (*Plan, error) {
	q := url.Values{"from": {strconv.FormatUint(from, 10)}, "to": {strconv.FormatUint(to, 10)}}
	if zone == "" {
		return get[Plan](ctx, c, "/v1/config/diff", q)
	}
	return get[Plan](ctx, c, path("v1", "zones", zone, "diff"), q)
}

// Apply publishes the saved configuration. If the response is lost, it retries once with the same
// Idempotency-Key. An *Error with status 409 carries the rejected or updated plan. Operators only.
func (c *Client) Apply(ctx context.Context, r ApplyRequest) (*ApplyResult, error) {
	return postOnce[ApplyResult](ctx, c, "/v1/config/apply", r)
}

// Rollback makes an older snapshot live again. It retries and reports conflicts like
// [Client.Apply]. Operators only.
func (c *Client) Rollback(ctx context.Context, r RollbackRequest) (*RollbackResult, error) {
	return postOnce[RollbackResult](ctx, c, "/v1/config/rollback", r)
}

// postOnce sends a POST with an idempotency key and retries once if no valid response arrives.
func postOnce[T any](ctx context.Context, c *Client, path string, body any) (*T, error) {
	out := new(T)
	req := httpapi.Request{
		Method: http.MethodPost, Path: path, Body: body,
		Header: http.Header{httpapi.HeaderIdempotencyKey: {cmp.Or(c.key, newIdempotencyKey())}},
	}
	_, err := c.conn.Do(ctx, req, out)
	var problem *Error
	if err != nil && !errors.As(err, &problem) && ctx.Err() == nil {
		out = new(T)
		_, err = c.conn.Do(ctx, req, out)
	}
	if err != nil {
		return nil, err
	}
	return out, nil
}

// Recover raises the epoch after the database was restored from an old backup. Operators only.
func (c *Client) Recover(ctx context.Context, r RecoverRequest) (*RecoverResult, error) {
	return exchange[RecoverResult](ctx, c, http.MethodPost, "/v1/config/recover", r)
}

// Keys reports which nodes trust the configured signing key. Operators only.
func (c *Client) Keys(ctx context.Context) (*KeysReport, error) {
	return get[KeysReport](ctx, c, "/v1/config/keys", nil)
}

// History lists published snapshots, newest first. Operators only.
func (c *Client) History(ctx context.Context, o PageOptions) (*Page[HistoryEntry], error) {
	return get[Page[HistoryEntry]](ctx, c, "/v1/config/history", o.values(nil))
}

// AuditOptions selects entries of the audit log.
type AuditOptions struct {
	PageOptions
	// All includes entries from every workspace and platform-level entries. Operators only.
	All bool
	// These filters apply if they are set. Since is inclusive, and Until is exclusive.
	Zone, Actor  string
	Since, Until time.Time
}

// Audit lists the audit log of the workspace, newest first. Admins only.
func (c *Client) Audit(ctx context.Context, o AuditOptions) (*Page[AuditEntry], error) {
	q := url.Values{}
	if o.All {
		q.Set("all", "true")
	}
	for name, value := range map[string]string{"zone": o.Zone, "actor": o.Actor} {
		if value != "" {
			q.Set(name, value)
		}
	}
	for name, t := range map[string]time.Time{"since": o.Since, "until": o.Until} {
		if !t.IsZero() {
			q.Set(name, t.Format(time.RFC3339Nano))
		}
	}
	return get[Page[AuditEntry]](ctx, c, "/v1/audit", o.values(q))
}

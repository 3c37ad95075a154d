package authority

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/approval"
	"github.com/guardyn-edge/guardyn/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// What a TSIG key can allow.
const (
	AllowTransfer = "transfer"
	AllowUpdate   = "update"
)

// secretSizes holds the output size of each algorithm, which is the least size of its key (RFC 8945 §8).
var secretSizes = map[string]int{"hmac-sha256": 32, "hmac-sha384": 48, "hmac-sha512": 64}

// Limits on an existing secret, in bytes. It may be shorter than a generated one, because its clients
// are already configured.
const (
	minSecret = 16
	maxSecret = 256
)

// keyWait is how long a change of TSIG keys waits for the nodes.
const keyWait = 5 * time.Second

// TSIG lets users manage the TSIG keys of their zones.
type TSIG struct {
	states   *States
	resolver *access.Resolver
	audit    *access.AuditLog
	gate     *approval.Gate
}

// KeyRequest describes a new TSIG key.
type KeyRequest struct {
	Name, Algorithm string
	Allow           []string
	Grant           model.RecordLimits
	Notify          []string // ADDRESS or ADDRESS:PORT
	Expires         time.Time
	Secret          string // in base64; if empty, one is generated
}

// KeyChange is the result of adding or revoking a key.
type KeyChange struct {
	Key    zonedns.AccessKey
	Secret []byte // nil unless it was generated
	// Lagging lists the nodes that have not reported the change. Only operators get their details.
	Lagging []LaggingNode
	// Unconfirmed means that the reports of the nodes could not be read.
	Unconfirmed bool
}

// Allowed returns what a key allows.
func Allowed(k *zonedns.AccessKey) (allow []string) {
	if k.Transfer {
		allow = append(allow, AllowTransfer)
	}
	if k.Update {
		allow = append(allow, AllowUpdate)
	}
	return allow
}

// parse returns the key that r describes, without its secret.
func (r KeyRequest) parse(apex zone.Name, now time.Time) (k zonedns.AccessKey, err error) {
	k = zonedns.AccessKey{
		Algorithm: strings.ToLower(cmp.Or(r.Algorithm, "hmac-sha256")), Expires: r.Expires.UTC(),
		Transfer: slices.Contains(r.Allow, AllowTransfer), Update: slices.Contains(r.Allow, AllowUpdate),
	}
	switch k.Name, err = zone.ParseName(r.Name); {
	case err != nil || k.Name.IsWildcard():
		return k, fmt.Errorf("the name of a key must be a DNS name, such as certbot or ns2.example.net, got %.80q", r.Name)
	case secretSizes[k.Algorithm] == 0:
		return k, fmt.Errorf("the algorithm must be hmac-sha256, hmac-sha384 or hmac-sha512, got %.40q", r.Algorithm)
	case len(r.Allow) == 0 || !slices.Equal(Allowed(&k), slices.Compact(slices.Sorted(slices.Values(r.Allow)))):
		return k, fmt.Errorf("a key must allow transfer, update or both, got %.80q", strings.Join(r.Allow, ","))
	case k.Expired(now):
		return k, errors.New("the key's expiry must be in the future")
	case !k.Update && !r.Grant.IsZero():
		return k, errors.New("names and types limit only updates, because a transfer has the whole zone; also allow update, or omit them")
	case max(len(r.Grant.Names), len(r.Grant.Types)) > zonedns.MaxGrantItems:
		return k, fmt.Errorf("a key can have at most %d names and %[1]d types", zonedns.MaxGrantItems)
	case !k.Transfer && len(r.Notify) > 0:
		return k, errors.New("a secondary that is notified must be able to transfer the zone; also allow transfer")
	}
	grant, err := r.Grant.Normalize([]string{apex.String()})
	if err != nil {
		return k, err
	}
	k.Names, k.Types = grant.Names, grant.Types
	for _, text := range k.Types {
		if t, _ := zone.ParseRRType(text); dnsupdate.Reserved(t) || t == zone.TypeALIAS || t.Storable() != nil {
			return k, fmt.Errorf("an update cannot change %s records; omit that type, or omit all types to allow any", t)
		}
	}
	for _, text := range r.Notify {
		to, err := netip.ParseAddrPort(text)
		if a, bare := netip.ParseAddr(text); bare == nil {
			to, err = netip.AddrPortFrom(a, 53), nil
		}
		a := to.Addr().Unmap()
		if err != nil || to.Port() == 0 || a.Zone() != "" || !a.IsGlobalUnicast() && !a.IsLoopback() {
			return k, fmt.Errorf("a secondary must be a unicast IP address with an optional port, such as 192.0.2.53 or [2001:db8::53]:5353, got %.80q", text)
		}
		k.Notify = append(k.Notify, netip.AddrPortFrom(a, to.Port()))
	}
	slices.SortFunc(k.Notify, netip.AddrPort.Compare)
	k.Notify = slices.Compact(k.Notify)
	return k, nil
}

// secret returns the secret in r, or else a random one. Its errors do not quote the secret.
func (r KeyRequest) secret(algorithm string) ([]byte, error) {
	if r.Secret == "" {
		secret := make([]byte, secretSizes[algorithm])
		rand.Read(secret)
		return secret, nil
	}
	secret, err := base64.StdEncoding.DecodeString(r.Secret)
	if err != nil {
		return nil, errors.New("the secret is not base64; copy it again, or omit it to generate one")
	}
	if len(secret) < minSecret || len(secret) > maxSecret {
		return nil, fmt.Errorf("the secret must have %d to %d bytes, got %d; omit it to generate one", minSecret, maxSecret, len(secret))
	}
	return secret, nil
}

// Add creates a key for a published zone, and waits briefly until the nodes have it. The caller must
// be an editor. A key that allows updates also needs the right to publish, and one with secondaries
// needs an operator.
func (s *TSIG) Add(ctx context.Context, p model.Principal, ref string, r KeyRequest) (res KeyChange, err error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return res, err
	}
	k, err := r.parse(z.Name, s.states.clock.DatabaseNow())
	if err != nil {
		return res, model.Malformed(z.Name.String(), "", "key_invalid", "%v", err)
	}
	secret, err := r.secret(k.Algorithm)
	if err != nil {
		return res, model.Malformed(z.Name.String(), "", "key_invalid", "%v", err)
	}
	if k.Update {
		if err := publish.MayChange(p); err != nil {
			return res, fmt.Errorf("a key that allows updates publishes them: %w", err)
		}
	}
	if len(k.Notify) > 0 && !p.Operator {
		return res, fmt.Errorf("%w: only an operator, without a scoped token, can make nodes notify an address", model.ErrForbidden)
	}
	recipient, err := s.states.Recipient(ctx)
	if err != nil {
		return res, err
	}
	if k.Sealed, err = zonedns.Seal(secret, recipient); err != nil {
		return res, err
	}
	add := func(r *zonedns.Row, now time.Time) error {
		if r.AccessKey(k.Name) != nil {
			return fmt.Errorf("TSIG key %s of zone %s %w; revoke it first, or choose another name", k.Name, z.Name, model.ErrExists)
		}
		k.Created, k.CreatedBy = r.Mark(now), p.UserID
		if r.Access = append(r.Access, k); len(r.Access) > zonedns.MaxAccessKeys || len(r.Secondaries()) > zonedns.MaxSecondaries {
			return model.Malformed(z.Name.String(), "", "ceiling_exceeded", "a zone can have at most %d TSIG keys and %d secondaries; "+
				"revoke a key with gdn tsig rm", zonedns.MaxAccessKeys, zonedns.MaxSecondaries)
		}
		return nil
	}
	var row zonedns.Row
	err = s.reviewed(ctx, p, z, k, r.Secret, func(string) (err error) {
		row, err = s.states.Change(ctx, z, add, s.entry(p, z, "tsig.add", &k))
		return err
	})
	if err != nil {
		return res, err
	}
	res = s.await(ctx, p, &row)
	res.Key = k
	if r.Secret == "" {
		res.Secret = secret
	}
	return res, nil
}

// List returns a zone's keys by name. The caller must be a viewer.
func (s *TSIG) List(ctx context.Context, p model.Principal, ref string) ([]zonedns.AccessKey, error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleViewer, ref)
	if err != nil {
		return nil, err
	}
	row, err := s.states.Get(ctx, z)
	if errors.Is(err, model.ErrNotFound) {
		return nil, nil
	}
	slices.SortFunc(row.Access, func(a, b zonedns.AccessKey) int { return a.Name.Compare(b.Name) })
	return row.Access, err
}

// Revoke removes a key, and waits briefly until the nodes know. The caller must be an editor.
func (s *TSIG) Revoke(ctx context.Context, p model.Principal, ref, name string) (res KeyChange, err error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return res, err
	}
	row, err := s.states.Get(ctx, z)
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return res, err
	}
	parsed, _ := zone.ParseName(name) // no key has the zero name
	k, missing := row.AccessKey(parsed), fmt.Errorf("TSIG key %.80q of zone %s: %w", name, z.Name, model.ErrNotFound)
	if k == nil {
		return res, missing
	}
	row, err = s.states.Change(ctx, z, func(r *zonedns.Row, now time.Time) error {
		if r.KeyCreated(k.Name, k.Created) == nil {
			return missing
		}
		r.Access = slices.DeleteFunc(r.Access, func(o zonedns.AccessKey) bool { return o.Name == k.Name })
		r.Mark(now)
		return nil
	}, s.entry(p, z, "tsig.revoke", k))
	if err != nil {
		return res, err
	}
	res = s.await(ctx, p, &row)
	res.Key = *k
	return res, nil
}

func (s *TSIG) entry(p model.Principal, z model.ZoneRow, action string, k *zonedns.AccessKey) model.AuditEntry {
	a := s.audit.Entry(p, z.Workspace, action, z.Name.String())
	detail := map[string]any{
		"key": k.Name.String(), "allow": strings.Join(Allowed(k), ","), "names": strings.Join(k.Names, ","), "types": strings.Join(k.Types, ","),
	}
	if len(k.Notify) > 0 {
		detail["notify"] = k.Notify
	}
	if !k.Expires.IsZero() {
		detail["expires"] = k.Expires
	}
	a.Detail = model.AuditDetail(detail)
	return a
}

// await waits until every node has reported on row. It returns no error, because the change is made.
func (s *TSIG) await(ctx context.Context, p model.Principal, row *zonedns.Row) KeyChange {
	lag, err := s.states.awaitLag(ctx, row, keyWait, func(l Lag) bool {
		return !slices.ContainsFunc(l.Nodes, func(n LaggingNode) bool { return n.Error == "" })
	})
	if !p.Operator {
		clear(lag.Nodes)
	}
	return KeyChange{Lagging: lag.Nodes, Unconfirmed: err != nil}
}

// awaitLag returns what lacks row, once that is good enough or the timeout has passed.
func (s *States) awaitLag(ctx context.Context, row *zonedns.Row, timeout time.Duration, enough func(Lag) bool) (Lag, error) {
	for pause, end := 20*time.Millisecond, time.Now().Add(timeout); ; pause = min(pause*3/2, 500*time.Millisecond) {
		current, err := s.store.Get(ctx, row.Name)
		if err != nil {
			return Lag{}, err
		}
		current.Sequence, current.Head.Serial = row.Sequence, row.Head.Serial
		lag, err := s.Lagging(ctx, &current)
		if err != nil || enough(lag) || time.Until(end) <= 0 || !wait.Sleep(ctx, min(pause, time.Until(end))) {
			return lag, err
		}
	}
}

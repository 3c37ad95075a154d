package control

import (
	"context"
	"errors"
	"fmt"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/zone"
)

// Special revision preconditions. Any matches every revision. Absent requires that the object does
// not exist. Absent is also the revision of a cache policy or settings object that was never saved
// and has its defaults.
const (
	Any    int64 = 0
	Absent int64 = -1
)

// singletonName is the object name for kinds that have exactly one object per zone.
const singletonName = "zone"

// Object is a zone configuration object with its name and revision.
type Object[T any] struct {
	Name     string
	Value    T
	Revision int64
}

// Objects reads and edits the objects of one kind. See ObjectKind for how each kind is named. Host
// names and values are normalised before they are stored. Invalid input returns a *ProblemsError.
type Objects[T any] struct {
	s         *Service
	kind      ObjectKind
	title     string // name of the kind in messages
	parseName func(zn zone.Name, name string) (string, error)
	normalize func(name string, v T) (T, error)
}

// Rulesets returns the accessor for rulesets, which are named by phase.
func (s *Service) Rulesets() Objects[[]zone.Rule] {
	return Objects[[]zone.Rule]{s, KindRuleset, "ruleset", phaseName, normalizeRules}
}

// Lists returns the accessor for lists.
func (s *Service) Lists() Objects[zone.List] {
	return Objects[zone.List]{s, KindList, "list", objectName, plain(zone.List.Normalize)}
}

// Pools returns the accessor for origin pools.
func (s *Service) Pools() Objects[zone.Pool] {
	return Objects[zone.Pool]{s, KindPool, "pool", objectName, plain(zone.Pool.Normalize)}
}

// LoadBalancers returns the accessor for load balancers, which are named by host.
func (s *Service) LoadBalancers() Objects[zone.LoadBalancer] {
	return Objects[zone.LoadBalancer]{s, KindLoadBalancer, "load balancer", hostName, plain(zone.LoadBalancer.Normalize)}
}

// TLSHosts returns the accessor for TLS hosts, which are named by host.
func (s *Service) TLSHosts() Objects[zone.TLSHost] {
	return Objects[zone.TLSHost]{s, KindTLSHost, "TLS host", hostName, plain(zone.TLSHost.Normalize)}
}

// Functions returns the accessor for functions.
func (s *Service) Functions() Objects[zone.Function] {
	return Objects[zone.Function]{s, KindFunction, "function", objectName, plain(zone.Function.Normalize)}
}

// CachePolicy returns the accessor for a zone's cache policy. Its methods ignore the object name.
func (s *Service) CachePolicy() Objects[zone.CachePolicy] {
	return Objects[zone.CachePolicy]{s, KindCachePolicy, "cache policy", nil, plain(zone.CachePolicy.Normalize)}
}

// Settings returns the accessor for a zone's settings. Its methods ignore the object name.
func (s *Service) Settings() Objects[zone.Settings] {
	return Objects[zone.Settings]{s, KindSettings, "settings", nil, plain(zone.Settings.Normalize)}
}

// singleton reports whether each zone has exactly one object of this kind.
func (o Objects[T]) singleton() bool { return o.parseName == nil }

func plain[T any](f func(T) (T, error)) func(string, T) (T, error) {
	return func(_ string, v T) (T, error) { return f(v) }
}

// normalizeRules normalises every rule and returns all errors, each prefixed with the rule number.
func normalizeRules(name string, rules []zone.Rule) ([]zone.Rule, error) {
	out := make([]zone.Rule, len(rules))
	var bad []error
	for i, r := range rules {
		var err error
		out[i], err = r.Normalize(zone.Phase(name))
		for _, e := range unjoinNil(err) {
			bad = append(bad, fmt.Errorf("rule %d: %w", i+1, e))
		}
	}
	return out, errors.Join(bad...)
}

// unrepeated strips the store's context from ErrNotFound and ErrExists, so that the caller can name
// the object without repeating it.
func unrepeated(err error) error {
	for _, known := range []error{ErrNotFound, ErrExists} {
		if errors.Is(err, known) {
			return known
		}
	}
	return err
}

func unjoinNil(err error) []error {
	if err == nil {
		return nil
	}
	return unjoin(err)
}

func phaseName(_ zone.Name, name string) (string, error) {
	ph, err := zone.ParsePhase(name)
	return string(ph), err
}

func objectName(_ zone.Name, name string) (string, error) { return zone.ParseObjectName(name) }

func hostName(zn zone.Name, name string) (string, error) {
	n, err := zone.ParseNameIn(zn, name)
	return n.String(), err
}

// named returns the normalised object name. Callers treat an invalid name as not found when
// reading, and as a validation error when writing.
func (o Objects[T]) named(zn zone.Name, name string) (string, error) {
	if o.singleton() {
		return singletonName, nil
	}
	n, err := o.parseName(zn, name)
	if err != nil {
		return "", malformedBy(zn, fmt.Sprintf("%s %s", o.title, name), err)
	}
	return n, nil
}

func (o Objects[T]) object(name string) string {
	switch o.kind {
	case KindSettings, KindCachePolicy:
		return o.title
	case KindRuleset:
		return "ruleset " + name
	}
	return o.title + " " + name
}

// List returns the zone's objects of this kind, sorted by name. It requires the viewer role.
func (o Objects[T]) List(ctx context.Context, p Principal, ref string) ([]Object[T], error) {
	z, err := o.s.zoneFor(ctx, p, RoleViewer, ref)
	if err != nil {
		return nil, err
	}
	rows, err := o.s.store.ListObjects(ctx, p.Workspace, z.ID, o.kind)
	if err != nil {
		return nil, fmt.Errorf("listing the %ss of %s: %w", o.title, z.Name, err)
	}
	out := make([]Object[T], len(rows))
	for i, r := range rows {
		if out[i], err = o.decode(z, r); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Get returns the named object. A cache policy or settings object that was never saved has its zero
// value and revision Absent. It requires the viewer role.
func (o Objects[T]) Get(ctx context.Context, p Principal, ref, name string) (Object[T], error) {
	z, err := o.s.zoneFor(ctx, p, RoleViewer, ref)
	if err != nil {
		return Object[T]{}, err
	}
	n, err := o.named(z.Name, name)
	if err != nil {
		return Object[T]{}, fmt.Errorf("%s of %s: %w", o.object(name), z.Name, ErrNotFound)
	}
	return o.stored(ctx, p.Workspace, z, n)
}

// stored reads an object by its normalised name.
func (o Objects[T]) stored(ctx context.Context, ws string, z ZoneRow, name string) (Object[T], error) {
	row, err := o.s.store.Object(ctx, ws, z.ID, o.kind, name)
	if errors.Is(err, ErrNotFound) && o.singleton() {
		return Object[T]{Name: name, Revision: Absent}, nil
	}
	if err != nil {
		return Object[T]{}, fmt.Errorf("%s of %s: %w", o.object(name), z.Name, unrepeated(err))
	}
	return o.decode(z, row)
}

func (o Objects[T]) decode(z ZoneRow, row ObjectRow) (Object[T], error) {
	out := Object[T]{Name: row.Name, Revision: row.Revision}
	if err := json.Unmarshal(row.Body, &out.Value, json.RejectUnknownMembers(true)); err != nil {
		return Object[T]{}, fmt.Errorf("decoding stored %s of %s: %w", o.object(row.Name), z.Name, err)
	}
	return out, nil
}

// Put saves v and returns its normalised form. It requires the editor role.
//
// ifRevision is Any, Absent or the expected revision. Put returns ErrExists if ifRevision is Absent
// and the object exists, and ErrConflict if the revision differs.
func (o Objects[T]) Put(ctx context.Context, p Principal, ref, name string, v T, ifRevision int64) (Object[T], error) {
	z, err := o.s.zoneFor(ctx, p, RoleEditor, ref)
	if err != nil {
		return Object[T]{}, err
	}
	n, err := o.named(z.Name, name)
	if err != nil {
		return Object[T]{}, err
	}
	return o.put(ctx, p, z, n, v, ifRevision)
}

func (o Objects[T]) put(ctx context.Context, p Principal, z ZoneRow, name string, v T, ifRevision int64) (Object[T], error) {
	v, err := o.normalize(name, v)
	if err != nil {
		return Object[T]{}, malformedBy(z.Name, o.object(name), err)
	}
	if host, ok := any(v).(zone.TLSHost); ok {
		stored, err := o.s.TLSHosts().stored(ctx, p.Workspace, z, name)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return Object[T]{}, err
		}
		if err := checkTLSUpload(stored.Value, host); err != nil {
			return Object[T]{}, malformedBy(z.Name, o.object(name), err)
		}
	}
	body, err := encode(v)
	if err != nil {
		return Object[T]{}, err
	}
	a := o.s.entry(p, p.Workspace, string(o.kind)+".put", o.target(z, name))
	row := ObjectRow{Kind: o.kind, Name: name, Body: body}
	revision, err := o.s.store.PutObject(ctx, p.Workspace, z.ID, row, ifRevision, a)
	if err != nil {
		return Object[T]{}, fmt.Errorf("%s of %s: %w", o.object(name), z.Name, unrepeated(err))
	}
	return Object[T]{Name: name, Value: v, Revision: revision}, nil
}

// Delete removes an object, or resets a cache policy or settings to the defaults. It returns
// ErrConflict unless ifRevision is Any or the current revision. It requires the editor role.
func (o Objects[T]) Delete(ctx context.Context, p Principal, ref, name string, ifRevision int64) error {
	z, err := o.s.zoneFor(ctx, p, RoleEditor, ref)
	if err != nil {
		return err
	}
	n, err := o.named(z.Name, name)
	if err != nil {
		return fmt.Errorf("%s of %s: %w", o.object(name), z.Name, ErrNotFound)
	}
	a := o.s.entry(p, p.Workspace, string(o.kind)+".delete", o.target(z, n))
	err = o.s.store.DeleteObject(ctx, p.Workspace, z.ID, o.kind, n, ifRevision, a)
	if errors.Is(err, ErrNotFound) && o.singleton() && (ifRevision == Any || ifRevision == Absent) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s of %s: %w", o.object(n), z.Name, unrepeated(err))
	}
	return nil
}

// target names the object in the audit log.
func (o Objects[T]) target(z ZoneRow, name string) string {
	if o.singleton() {
		return z.Name.String()
	}
	return z.Name.String() + " " + name
}

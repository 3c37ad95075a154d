package control

import (
	"context"
	"io"

	"github.com/guardyn-edge/guardyn/internal/config/gitops"
	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/controlplane/edit"
	"github.com/guardyn-edge/guardyn/zone"
)

// Records provides the record operations that depend on the saved state.
type Records struct{ s *Service }

// NewRecords returns the Records of s.
func NewRecords(s *Service) Records { return Records{s} }

// Importer imports the zones that DNS providers export.
type Importer struct{ s *Service }

// NewImporter returns the Importer of s.
func NewImporter(s *Service) Importer { return Importer{s} }

// Syncer makes a workspace's zones match a set of files.
type Syncer struct{ s *Service }

// NewSyncer returns the Syncer of s.
func NewSyncer(s *Service) *Syncer { return &Syncer{s} }

// Setup sets up a site or a node in one step.
type Setup struct{ s *Service }

// NewSetup returns the Setup of s.
func NewSetup(s *Service) *Setup { return &Setup{s} }

// FunctionSecrets manages the write-only environment variables of functions.
type FunctionSecrets struct{ s *Service }

// NewFunctionSecrets returns the FunctionSecrets of s.
func NewFunctionSecrets(s *Service) FunctionSecrets { return FunctionSecrets{s} }

// Objects reads and edits the objects of one kind.
type Objects[T any] struct{ objects edit.Accessor[T] }

// ObjectsOf returns the accessor for a kind. Other modules use methods such as [Service.Lists].
func ObjectsOf[T any](s *Service, kind kinds.Of[T]) Objects[T] {
	return Objects[T]{edit.ObjectsOf(s.plane().Edit().Zones, kind)}
}

// Rulesets returns the accessor for rulesets, which are named by phase.
func (s *Service) Rulesets() Objects[[]zone.Rule] { return ObjectsOf(s, kinds.Ruleset) }

// Lists returns the accessor for lists.
func (s *Service) Lists() Objects[zone.List] { return ObjectsOf(s, kinds.List) }

// Pools returns the accessor for origin pools.
func (s *Service) Pools() Objects[zone.Pool] { return ObjectsOf(s, kinds.Pool) }

// LoadBalancers returns the accessor for load balancers, which are named by host.
func (s *Service) LoadBalancers() Objects[zone.LoadBalancer] { return ObjectsOf(s, kinds.LoadBalancer) }

// TLSHosts returns the accessor for TLS hosts, which are named by host.
func (s *Service) TLSHosts() Objects[zone.TLSHost] { return ObjectsOf(s, kinds.TLSHost) }

// Functions returns the accessor for functions.
func (s *Service) Functions() Objects[zone.Function] { return ObjectsOf(s, kinds.Function) }

// CachePolicy returns the accessor for a zone's cache policy. Its methods ignore the object name.
func (s *Service) CachePolicy() Objects[zone.CachePolicy] { return ObjectsOf(s, kinds.CachePolicy) }

// Settings returns the accessor for a zone's settings. Its methods ignore the object name.
func (s *Service) Settings() Objects[zone.Settings] { return ObjectsOf(s, kinds.Settings) }

// UpdateRecord is [Records.Update] without a precondition.
func (s *Service) UpdateRecord(ctx context.Context, p Principal, ref, id string, in RecordInput) (RecordRow, error) {
	return NewRecords(s).Update(ctx, p, ref, id, in, Any)
}

// DeleteRecord is [Records.Delete] without a precondition.
func (s *Service) DeleteRecord(ctx context.Context, p Principal, ref, id string) error {
	return NewRecords(s).Delete(ctx, p, ref, id, Any)
}

// ImportZoneFile is [Importer.Import] without the full report.
func (s *Service) ImportZoneFile(ctx context.Context, p Principal, ref string, r io.Reader, o ImportOptions) (ImportResult, error) {
	report, err := NewImporter(s).Import(ctx, p, ref, r, o)
	if err != nil {
		return ImportResult{}, err
	}
	return report.ImportResult, nil
}

// Delete calls [edit.FunctionSecrets.Delete].
func (x FunctionSecrets) Delete(ctx context.Context, p Principal, ref, function, name string) error {
	return x.s.plane().Edit().Secrets.Delete(ctx, p, ref, function, name)
}

// Names calls [edit.FunctionSecrets.Names].
func (x FunctionSecrets) Names(ctx context.Context, p Principal, ref, function string) ([]string, error) {
	return x.s.plane().Edit().Secrets.Names(ctx, p, ref, function)
}

// Set calls [edit.FunctionSecrets.Set].
func (x FunctionSecrets) Set(ctx context.Context, p Principal, ref, function, name, value string) error {
	return x.s.plane().Edit().Secrets.Set(ctx, p, ref, function, name, value)
}

// Import calls [edit.Importer.Import].
func (x Importer) Import(ctx context.Context, p Principal, ref string, r io.Reader, o ImportOptions) (*ImportReport, error) {
	return x.s.plane().Importer().Import(ctx, p, ref, r, o)
}

// Delete calls [edit.Objects.Delete].
func (o Objects[T]) Delete(ctx context.Context, p Principal, ref, name string, ifRevision int64) error {
	return o.objects.Delete(ctx, p, ref, name, ifRevision)
}

// Get calls [edit.Objects.Get].
func (o Objects[T]) Get(ctx context.Context, p Principal, ref, name string) (Object[T], error) {
	return o.objects.Get(ctx, p, ref, name)
}

// List calls [edit.Objects.List].
func (o Objects[T]) List(ctx context.Context, p Principal, ref string) ([]Object[T], error) {
	return o.objects.List(ctx, p, ref)
}

// Put calls [edit.Objects.Put].
func (o Objects[T]) Put(ctx context.Context, p Principal, ref, name string, v T, ifRevision int64) (Object[T], error) {
	return o.objects.Put(ctx, p, ref, name, v, ifRevision)
}

// Check calls [edit.RecordChecker.Check].
func (x Records) Check(ctx context.Context, p Principal, ref, id string, in *RecordInput) ([]Problem, error) {
	return x.s.plane().RecordChecker().Check(ctx, p, ref, id, in)
}

// Delete calls [edit.Records.Delete].
func (x Records) Delete(ctx context.Context, p Principal, ref, id string, ifTag int64) error {
	return x.s.plane().Edit().Records.Delete(ctx, p, ref, id, ifTag)
}

// Get calls [edit.Records.Get].
func (x Records) Get(ctx context.Context, p Principal, ref, id string) (RecordRow, error) {
	return x.s.plane().Edit().Records.Get(ctx, p, ref, id)
}

// Set calls [edit.Records.Set].
func (x Records) Set(ctx context.Context, p Principal, ref string, set RecordSet) ([]RecordRow, error) {
	return x.s.plane().Edit().Records.Set(ctx, p, ref, set)
}

// Update calls [edit.Records.Update].
func (x Records) Update(ctx context.Context, p Principal, ref, id string, in RecordInput, ifTag int64) (RecordRow, error) {
	return x.s.plane().Edit().Records.Update(ctx, p, ref, id, in, ifTag)
}

// AddRecord calls [edit.Records.AddRecord].
func (s *Service) AddRecord(ctx context.Context, p Principal, ref string, in RecordInput) (RecordRow, error) {
	return s.plane().Edit().Records.AddRecord(ctx, p, ref, in)
}

// ListRecords calls [edit.Records.ListRecords].
func (s *Service) ListRecords(ctx context.Context, p Principal, ref string, q RecordQuery, page Page) (Listing[RecordRow], error) {
	return s.plane().Edit().Records.ListRecords(ctx, p, ref, q, page)
}

// AddSite calls [edit.Sites.Add].
func (x *Setup) AddSite(ctx context.Context, p Principal, req SiteRequest) (SiteResult, error) {
	out, err := x.s.plane().Sites().Add(ctx, p, req)
	if err != nil {
		return SiteResult{}, err
	}
	return out.SiteResult, nil
}

// Authorize calls [edit.Syncer.Authorize].
func (x *Syncer) Authorize(p Principal, dryRun bool) error {
	return x.s.plane().Edit().Syncer.Authorize(p, dryRun)
}

// Sync calls [edit.Syncer.Sync].
func (x *Syncer) Sync(ctx context.Context, p Principal, wanted []*gitops.Zone, o gitops.Options) (*gitops.Plan, error) {
	return x.s.plane().Edit().Syncer.Sync(ctx, p, wanted, o)
}

// CreateZone calls [edit.Zones.CreateZone].
func (s *Service) CreateZone(ctx context.Context, p Principal, name string) (ZoneRow, error) {
	return s.plane().Edit().Zones.CreateZone(ctx, p, name)
}

// DeleteZone calls [edit.Zones.DeleteZone].
func (s *Service) DeleteZone(ctx context.Context, p Principal, ref string) error {
	return s.plane().Edit().Zones.DeleteZone(ctx, p, ref)
}

// ExportZoneFile calls [edit.Zones.ExportZoneFile].
func (s *Service) ExportZoneFile(ctx context.Context, p Principal, ref string, w io.Writer) error {
	return s.plane().Edit().Zones.ExportZoneFile(ctx, p, ref, w)
}

// ListZones calls [edit.Zones.ListZones].
func (s *Service) ListZones(ctx context.Context, p Principal, page Page) (Listing[ZoneRow], error) {
	return s.plane().Edit().Zones.ListZones(ctx, p, page)
}

// PatchSettings calls [edit.Zones.PatchSettings].
func (s *Service) PatchSettings(ctx context.Context, p Principal, ref string, set map[string]string, ifRevision int64) (Object[zone.Settings], error) {
	return s.plane().Edit().Zones.PatchSettings(ctx, p, ref, set, ifRevision)
}

// Zone calls [edit.Zones.Zone].
func (s *Service) Zone(ctx context.Context, p Principal, ref string) (ZoneRow, error) {
	return s.plane().Edit().Zones.Zone(ctx, p, ref)
}

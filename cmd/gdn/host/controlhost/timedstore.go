package controlhost

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// timedStore records the latency of representative database calls: the periodic revision check,
// large reads and each kind of write.
type timedStore struct {
	*store.DB
	seconds *prometheus.HistogramVec
}

func timed(db *store.DB, reg prometheus.Registerer) (*timedStore, error) {
	t := &timedStore{DB: db, seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "guardyn_database_seconds", Help: "Duration of database calls, by operation.",
		Buckets: []float64{.0005, .001, .0025, .005, .01, .05, .25, 1, 5, 30},
	}, []string{"operation"})}
	return t, reg.Register(t.seconds)
}

func (t *timedStore) since(operation string, start time.Time) {
	t.seconds.WithLabelValues(operation).Observe(time.Since(start).Seconds())
}

func (t *timedStore) Revisions(ctx context.Context) (model.Revisions, error) {
	defer t.since("revisions", time.Now())
	return t.DB.Revisions(ctx)
}

func (t *timedStore) ReadConfiguration(ctx context.Context) ([]snapshot.ZoneInput, error) {
	defer t.since("read_configuration", time.Now())
	return t.DB.ReadConfiguration(ctx)
}

func (t *timedStore) Sealed(ctx context.Context, version uint64) (seal.Sealed, error) {
	defer t.since("read_artefact", time.Now())
	return t.DB.Sealed(ctx, version)
}

func (t *timedStore) Publish(ctx context.Context, p model.Publication) error {
	defer t.since("publish", time.Now())
	return t.DB.Publish(ctx, p)
}

func (t *timedStore) ChangeRecords(ctx context.Context, ws string, id zone.ID, ch model.RecordChange, ifRevision int64, a model.AuditEntry) error {
	defer t.since("change_records", time.Now())
	return t.DB.ChangeRecords(ctx, ws, id, ch, ifRevision, a)
}

func (t *timedStore) PutObject(ctx context.Context, ws string, id zone.ID, o model.ObjectRow, ifRevision int64, a model.AuditEntry) (int64, error) {
	defer t.since("put_object", time.Now())
	return t.DB.PutObject(ctx, ws, id, o, ifRevision, a)
}

func (t *timedStore) RecordNodes(ctx context.Context, seen []model.NodeReport, a []model.AuditEntry) error {
	defer t.since("record_nodes", time.Now())
	return t.DB.RecordNodes(ctx, seen, a)
}

func (t *timedStore) ChangeZones(ctx context.Context, ws string, changes []model.ZoneChange) error {
	defer t.since("change_zones", time.Now())
	return t.DB.ChangeZones(ctx, ws, changes)
}

package fleet

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

type (
	// TrafficReport holds what a node has served since its previous report.
	TrafficReport = evidence.TrafficReport
	// TrafficSummary counts the traffic of one zone.
	TrafficSummary = evidence.TrafficSummary
	// ZoneTraffic is the last hour of a zone's traffic on all nodes.
	ZoneTraffic = evidence.ZoneTraffic
)

const (
	trafficMinutes       = 60
	maxRollbackMarkers   = 10
	trafficFlushInterval = 5 * time.Second
)

// Reactivation is a change of the live version that built no new one.
type Reactivation struct {
	From, To uint64
	At       time.Time
}

// Traffic adds up the nodes' reports in memory, so that database writes do not grow with the fleet.
// Each process writes its own rows, which makes a repeated write harmless.
type Traffic struct {
	store    Store
	history  TrafficHistoryStore
	folded   int64 // the end of the last fold; only Run uses it
	clock    *model.Clock
	log      *slog.Logger
	resolver *access.Resolver
	writer   string
	minutes  minuteSums[string, TrafficSummary]
}

func (t *Traffic) minute() int64 { return t.clock.DatabaseNow().Unix() / 60 }

// Report adds a node's report to the current minute.
func (t *Traffic) Report(p model.Principal, r TrafficReport) error {
	if err := model.RequireNode(p); err != nil {
		return err
	}
	for id := range r.Zones {
		if _, err := zone.ParseID(id); err != nil || len(r.Zones) > evidence.MaxSummaryZones {
			return model.Malformed("", "zones", "traffic_malformed", "a report must have at most %d zones, named by ID", evidence.MaxSummaryZones)
		}
	}
	t.minutes.add(t.minute(), r.Zones, func(sum, counts TrafficSummary, _ int) TrafficSummary {
		sum.Add(counts)
		return sum
	})
	return nil
}

// Run stores the reports until ctx is done, and once more before it returns.
func (t *Traffic) Run(ctx context.Context) {
	t.minutes.flushEvery(ctx, trafficFlushInterval, func(limited context.Context, last bool) {
		if !last {
			t.fold(ctx, t.minute())
		}
		now := t.minute()
		err := t.minutes.flush(now, last, func(minute int64, zones map[string]TrafficSummary) error {
			return t.store.PutTraffic(limited, t.writer, minute, now-trafficMinutes, zones)
		})
		if err != nil {
			t.log.Warn("could not store traffic summaries", "error", err)
		}
	})
}

// Zone returns the last hour of a zone's traffic. It requires the viewer role.
func (t *Traffic) Zone(ctx context.Context, p model.Principal, ref string) (ZoneTraffic, error) {
	z, err := t.resolver.ZoneFor(ctx, p, model.RoleViewer, ref)
	if err != nil {
		return ZoneTraffic{}, err
	}
	stored, err := t.store.ZoneTraffic(ctx, z.ID)
	first := t.minute() - trafficMinutes + 1
	out := ZoneTraffic{Start: time.Unix(first*60, 0).UTC()}
	for i := range int64(trafficMinutes) {
		out.Minutes = append(out.Minutes, stored[first+i])
	}
	if err == nil {
		out.Rollbacks, err = t.rollbacks(ctx, z.ID, out.Start)
	}
	return out, err
}

// rollbacks returns the rollbacks of all zones that changed this one. Its history lacks them.
func (t *Traffic) rollbacks(ctx context.Context, id zone.ID, since time.Time) (found []evidence.TrafficMarker, _ error) {
	all, err := t.store.Reactivations(ctx, since, maxRollbackMarkers)
	for _, r := range all {
		var last [2]model.ZoneVersion
		for i, version := range []uint64{r.From, r.To} {
			v, err := t.store.LastZoneVersion(ctx, []zone.ID{id}, version)
			if err != nil && !errors.Is(err, model.ErrNotFound) {
				return nil, err
			}
			last[i] = v
		}
		if last[0].Version != last[1].Version {
			found = append(found, evidence.TrafficMarker{Version: r.To, At: r.At})
		}
	}
	return found, err
}

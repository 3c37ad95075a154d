package edgehost

import (
	"context"
	"time"
)

const trafficInterval = 10 * time.Second

// reportTraffic sends traffic summaries until ctx is done. It drops a report that fails, because a
// second attempt could be counted twice.
func (e *Edge) reportTraffic(ctx context.Context) {
	tick := time.NewTicker(trafficInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		report := e.traffic.TakeSummary()
		if len(report.Zones) == 0 {
			continue
		}
		if err := e.source.ReportTraffic(ctx, report); err != nil {
			e.cfg.Logger.Debug("could not report traffic", "error", err)
		}
	}
}

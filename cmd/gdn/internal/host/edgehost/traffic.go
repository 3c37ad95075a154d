package edgehost

import (
	"context"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
)

const (
	trafficInterval = 10 * time.Second
	// trafficPause is how long to send nothing to a control plane that does not collect summaries.
	trafficPause = 10 * time.Minute
)

// reportTraffic sends traffic summaries until ctx is done. It drops a report that fails, because a
// second attempt could be counted twice.
func (e *Edge) reportTraffic(ctx context.Context) {
	tick := time.NewTicker(trafficInterval)
	defer tick.Stop()
	for resume := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		report := e.traffic.TakeSummary()
		if len(report.Zones) == 0 || time.Now().Before(resume) {
			continue
		}
		if err := e.source.ReportTraffic(ctx, report); errors.Is(err, evidence.ErrUnsupported) {
			resume = time.Now().Add(trafficPause)
		} else if err != nil {
			e.cfg.Logger.Debug("could not report traffic", "error", err)
		}
	}
}

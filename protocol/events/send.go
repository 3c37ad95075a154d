package events

import (
	"context"
	"log/slog"
	"time"
)

const (
	reportInterval = time.Second
	// After a failed report, a node sends nothing for retryPause.
	retryPause = 5 * time.Second
)

// Run sends reports until ctx is done.
func (c *Collector) Run(ctx context.Context, send func(context.Context, Report) error, log *slog.Logger) {
	tick := time.NewTicker(reportInterval)
	defer tick.Stop()
	for retry := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := time.Now()
		if now.Before(retry) {
			continue
		}
		report := c.Take(now)
		empty := len(report.Events)+len(report.Counts) == 0
		if empty && c.zoneCount.Load() == 0 {
			c.awaitUse(ctx, tick)
		}
		if empty {
			continue
		}
		if err := send(ctx, report); err != nil {
			log.Debug("could not report events", "error", err)
			c.Retry(report)
			retry = time.Now().Add(retryPause)
		}
	}
}

// awaitUse waits until there may be something to report. It drops the tick that was missed, so that the
// first report does not follow a single request.
func (c *Collector) awaitUse(ctx context.Context, tick *time.Ticker) {
	select {
	case <-c.used:
	case <-ctx.Done():
	}
	select {
	case <-tick.C:
	default:
	}
}

func (c *Collector) wake() {
	select {
	case c.used <- struct{}{}:
	default:
	}
}

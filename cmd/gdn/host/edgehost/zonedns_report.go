package edgehost

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// minDNSReportPause separates reports, so that a burst of changes shares one.
	minDNSReportPause = 200 * time.Millisecond
	// idleDNSReportPause separates the reports of a node that only needs the cookie secret.
	idleDNSReportPause = time.Hour
	// sendBackPause separates the times at which the node sends back all its records.
	sendBackPause = time.Minute
	// maxListBytes limits the records and the aliases of one report.
	maxListBytes = zonedns.MaxReportBytes / 4
)

// dnsReporter tells the control plane which DNS states the node holds, and what it has observed.
type dnsReporter struct {
	e      *Edge
	wake   chan struct{}
	fleet  atomic.Int64 // live zones that answer with the fleet's addresses
	stored atomic.Uint64

	// Only run uses these fields.
	unsent   []zone.Name // the zones whose records the control plane has asked for
	sentBack time.Time
}

func (r *dnsReporter) nudge() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// current is called when the node has every record up to the sequence number stored.
func (r *dnsReporter) current(stored uint64) {
	if r.stored.Swap(stored) != stored {
		r.nudge()
	}
}

// swapped follows the live view. before may be nil.
func (r *dnsReporter) swapped(before, after *edge.View) {
	after.Changed(before, func(was, is *edge.Zone) {
		if is != nil && is.Config.Settings.FleetAddresses && r.fleet.Add(1) == 1 {
			r.nudge()
		}
		if was != nil && was.Config.Settings.FleetAddresses {
			r.fleet.Add(-1)
		}
	})
	r.e.managed.dns.table.Touch()
}

func (r *dnsReporter) run(ctx context.Context) {
	table := &r.e.managed.dns.table
	for failures := 0; ; {
		changed, observed := table.Changed(), table.Observed()
		report, inUse := r.report()
		pause := zonedns.ReportInterval
		err := r.send(ctx, report)
		switch {
		case err != nil:
			if failures++; failures == 3 && inUse {
				r.e.cfg.Logger.Warn("cannot report DNS state; DNSSEC key changes wait for this node", "error", err)
			}
			pause, changed, observed = wait.Jitter(wait.Backoff(time.Second, failures, pause)), nil, nil
		case len(r.unsent) > 0 || len(report.Secondaries) == zonedns.MaxReportItems:
			failures, pause = 0, 0
		case !inUse:
			failures, pause = 0, idleDNSReportPause
		default:
			failures = 0
		}
		if !inUse {
			changed = nil
		}
		next := time.After(pause)
		if !wait.Sleep(ctx, minDNSReportPause) {
			return
		}
		select {
		case <-next:
		case <-changed:
		case <-observed:
		case <-r.wake:
		case <-ctx.Done():
			return
		}
	}
}

func (r *dnsReporter) send(ctx context.Context, report *zonedns.Report) error {
	d := r.e.managed.dns
	size, sent := 0, 0
	d.mu.Lock()
	for ; sent < len(r.unsent) && size < maxListBytes && len(report.Records) < zonedns.MaxReportItems; sent++ {
		if record := d.held[r.unsent[sent]].record; record != "" {
			report.Records, size = append(report.Records, record), size+len(record)
		}
	}
	d.mu.Unlock()
	answer, err := r.e.source.ReportDNS(ctx, report)
	if err != nil {
		return err
	}
	r.unsent = r.unsent[sent:]
	d.table.Reported(report.Secondaries)
	if len(answer.CookieSecret) == len(zonedns.CookieSecrets{}.Current) {
		d.table.SetCookieSecret([16]byte(answer.CookieSecret))
	}
	if answer.SendRecords && len(r.unsent) == 0 && time.Since(r.sentBack) >= sendBackPause {
		d.mu.Lock()
		r.unsent, r.sentBack = slices.Collect(maps.Keys(d.held)), time.Now()
		d.mu.Unlock()
	}
	return nil
}

// report describes the node. inUse is false if the control plane needs no further reports.
func (r *dnsReporter) report() (report *zonedns.Report, inUse bool) {
	d, v := r.e.managed.dns, r.e.confirmed.Load()
	report = &zonedns.Report{WantsFleet: r.fleet.Load() > 0, Secondaries: d.table.Observations()}
	// Read the position first, so that the failures include those up to it.
	report.Sequence, report.Ready = r.e.managed.Status().Stored, unreadiness(r.e) == ""
	if v != nil && r.e.cfg.DNSAddr != Off {
		report.Aliases = aliasReports(v, &d.table)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, h := range d.held {
		report.Checksum += h.checksum
	}
	size := 0
	for name, err := range d.failed {
		if len(report.Failures) == zonedns.MaxReportItems {
			report.Sequence = 0
			break
		}
		report.Failures = append(report.Failures, zonedns.Failure{Zone: name, Error: fmt.Sprintf("%.300s", err.Error())})
		if record := d.held[name].record; errors.Is(err, zonedns.ErrDiverged) && record != "" && size < maxListBytes {
			report.Records, size = append(report.Records, record), size+len(record)
		}
	}
	return report, report.WantsFleet || len(d.held)+len(d.failed) > 0
}

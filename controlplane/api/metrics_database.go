package api

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/controlplane/history"
)

var (
	descDatabaseBytes  = desc("guardyn_database_bytes", "Size of the database's tables and indexes. Absent if it could not be read.")
	descDatabaseGrowth = desc("guardyn_database_growth_bytes_per_day", "Average growth of the database over the last "+
		"seven days. Absent for the first hour.")
)

// databaseStats exports the size of the database, which it reads at most once per fleetAge.
type databaseStats struct {
	retention *history.Retention
	now       func() time.Time

	mu      sync.Mutex
	readAt  time.Time
	storage history.Storage
	err     error
}

// Describe sends no descriptors, which makes this an unchecked collector.
func (d *databaseStats) Describe(chan<- *prometheus.Desc) {}

// Collect omits the values that could not be read.
func (d *databaseStats) Collect(ch chan<- prometheus.Metric) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := d.now(); d.readAt.IsZero() || now.Sub(d.readAt) >= fleetAge {
		ctx, cancel := context.WithTimeout(context.Background(), queueTimeout)
		defer cancel()
		d.readAt = now
		d.storage, d.err = d.retention.Storage(ctx, scraper)
	}
	if d.err != nil {
		return
	}
	ch <- prometheus.MustNewConstMetric(descDatabaseBytes, prometheus.GaugeValue, float64(d.storage.Bytes))
	if growth := d.storage.GrowthPerDay; growth != nil {
		ch <- prometheus.MustNewConstMetric(descDatabaseGrowth, prometheus.GaugeValue, float64(*growth))
	}
}

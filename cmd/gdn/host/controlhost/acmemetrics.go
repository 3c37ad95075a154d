package controlhost

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
)

// maxCertificateSeries limits the certificates that have their own series.
const maxCertificateSeries = 1000

var (
	descCertificates = prometheus.NewDesc("guardyn_certificates", "Published managed hosts, by state.", []string{"state"}, nil)
	descCertificate  = prometheus.NewDesc("guardyn_certificate_expires_seconds",
		"Expiry of a managed certificate as a Unix time, or 0 before it is issued. The error label has the type of the "+
			"CA's last error. It covers the 1,000 most urgent hosts, and needs GUARDYN_METRICS_LISTEN because it names them.", []string{"error", "host", "state", "zone_id"}, nil)
	descIssuer   = prometheus.NewDesc("guardyn_acme_issuer", "1 if this process is the certificate issuer.", nil, nil)
	descAttempts = prometheus.NewDesc("guardyn_acme_attempts_total", "Attempts to obtain a certificate, by result: issued or failed.", []string{"result"}, nil)
)

// certificateCollector reads the states from the database, so they are reported even if no issuer runs.
type certificateCollector struct{ *Control }

func (certificateCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descCertificates, descCertificate, descIssuer, descAttempts} {
		out <- d
	}
}

func (c certificateCollector) Collect(out chan<- prometheus.Metric) {
	var leading float64
	var issued, failed uint64
	if c.issuer != nil {
		var active bool
		if active, issued, failed = c.issuer.Stats(); active {
			leading = 1
		}
	}
	out <- prometheus.MustNewConstMetric(descIssuer, prometheus.GaugeValue, leading)
	out <- prometheus.MustNewConstMetric(descAttempts, prometheus.CounterValue, float64(issued), "issued")
	out <- prometheus.MustNewConstMetric(descAttempts, prometheus.CounterValue, float64(failed), "failed")

	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	all, err := c.plane.Fleet().Certificates.ForMetrics(ctx)
	if err != nil {
		c.cfg.Logger.Warn("could not read certificate metrics", "error", err)
		return
	}
	fleet.SortByUrgency(all)
	counts := map[string]float64{}
	for i, s := range all {
		counts[s.State]++
		// Without a separate listener, anyone can read the metrics, so they must not name hosts.
		if c.cfg.MetricsListen != "" && i < maxCertificateSeries {
			out <- prometheus.MustNewConstMetric(descCertificate, prometheus.GaugeValue, float64(max(s.NotAfter.Unix(), 0)),
				s.ErrorCode, s.Host, s.State, s.ZoneID)
		}
	}
	for _, state := range certstate.States() {
		out <- prometheus.MustNewConstMetric(descCertificates, prometheus.GaugeValue, counts[state], state)
	}
}

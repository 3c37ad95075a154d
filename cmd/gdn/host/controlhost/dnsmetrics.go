package controlhost

import (
	"context"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

var (
	descSignedZones = prometheus.NewDesc("guardyn_dnssec_zones", "Published zones that are signed, by phase.", []string{"phase"}, nil)
	descDNSProblems = prometheus.NewDesc("guardyn_dns_problems", "Problems with the signing and transfers of published zones, by code.", []string{"code"}, nil)
	descSignatures  = prometheus.NewDesc("guardyn_transfer_signatures_expire_seconds",
		"The earliest expiry of the signatures in a zone transfer, as a Unix time. +Inf if no signed zone is transferred.", nil, nil)
)

// dnsCollector reports the DNS states in the database.
type dnsCollector struct{ *Control }

func (dnsCollector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descSignedZones, descDNSProblems, descSignatures} {
		out <- d
	}
}

func (c dnsCollector) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	keeper := c.plane.Authority().Keeper
	rows, err := keeper.Rows(ctx, "")
	problems := map[problem.Code]float64{}
	if err == nil {
		found, failure := keeper.ProblemsOf(ctx, rows)
		for _, p := range found {
			problems[p.Code]++
		}
		err = failure
	}
	if err != nil {
		c.cfg.Logger.Warn("could not read DNSSEC metrics", "error", err)
		return
	}
	phases := map[zonedns.Phase]float64{}
	expiry := math.Inf(1)
	for _, r := range rows {
		phases[r.DNSSEC.Shown()]++
		if _, until := r.Head.Validity(); !r.Head.SignedAt.IsZero() {
			expiry = min(expiry, float64(until.Unix()))
		}
	}
	for _, p := range zonedns.SignedPhases() {
		out <- prometheus.MustNewConstMetric(descSignedZones, prometheus.GaugeValue, phases[p], p.String())
	}
	for _, code := range problem.DNSCodes() {
		out <- prometheus.MustNewConstMetric(descDNSProblems, prometheus.GaugeValue, problems[code], string(code))
	}
	out <- prometheus.MustNewConstMetric(descSignatures, prometheus.GaugeValue, expiry)
}

package controlhost

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host"
	"github.com/guardyn-edge/guardyn/controlplane"
)

var descResolved = host.RolloutDesc("resolved_total", "Rollouts that this process ended, or saw end during one of "+
	"its database calls, by outcome and reason category.", "outcome", "reason")

// resolvedCollector exports the number of rollouts finished by this process.
type resolvedCollector struct{ plane *controlplane.Plane }

// Describe sends no descriptors, because no series exist before the first rollout.
func (resolvedCollector) Describe(chan<- *prometheus.Desc) {}

func (c resolvedCollector) Collect(out chan<- prometheus.Metric) {
	for r, n := range c.plane.Stats().Resolved {
		out <- prometheus.MustNewConstMetric(descResolved, prometheus.CounterValue, float64(n), string(r.Outcome), r.Reason)
	}
}

package controlhost

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/protocol/problem"
)

var descProblems = prometheus.NewDesc("guardyn_open_problems", "Open problems and warnings of the kinds that the "+
	"webhook reports. The codes of unpublished edits stay 0, and the code other counts those that only a newer node "+
	"knows. Absent if some could not be read.", []string{"code", "severity"}, nil)

// problemCollector counts the problems that the webhook reports.
type problemCollector struct{ *Control }

func (problemCollector) Describe(out chan<- *prometheus.Desc) { out <- descProblems }

func (c problemCollector) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	survey, err := c.plane.Surveyor().Survey(ctx)
	if err == nil {
		err = survey.Incomplete // a zero would claim more than is known
	}
	if err != nil {
		c.cfg.Logger.Warn("could not count the open problems", "error", err)
		return
	}
	counts := survey.Count()
	for _, d := range problem.Declarations() {
		out <- prometheus.MustNewConstMetric(descProblems, prometheus.GaugeValue, float64(counts[d.Code]), string(d.Code), string(d.Severity))
		delete(counts, d.Code)
	}
	// A newer node can report any code, so the rest share one label.
	undeclared := 0
	for _, n := range counts {
		undeclared += n
	}
	out <- prometheus.MustNewConstMetric(descProblems, prometheus.GaugeValue, float64(undeclared), "other", string(problem.Failing))
}

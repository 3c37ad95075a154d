package host

import "github.com/prometheus/client_golang/prometheus"

// RolloutDesc describes a rollout metric. Nodes and the control plane use the same prefix.
func RolloutDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("guardyn_rollout_"+name, help, labels, nil)
}

package launcher

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// InPod reports whether Kubernetes has started this process's container.
func InPod(getenv func(string) string) bool {
	return InContainer() && getenv("KUBERNETES_SERVICE_HOST") != ""
}

// AdviseChart is like [Launcher.Advise] for a control plane or a node in a pod of the Helm chart.
func AdviseChart(variable, value string) string {
	const upgrade = "run helm upgrade RELEASE CHART --reuse-values --set "
	switch variable {
	case "GUARDYN_ALLOWED_ORIGINS":
		return upgrade + remedy.Quote("allowedOrigins={"+value+"}")
	case "GUARDYN_ACME_EMAIL":
		return upgrade + remedy.Quote("control.acmeEmail="+value)
	}
	// All other advice is about the settings of nodes.
	return fmt.Sprintf("set %s=%s in the chart's value node.env, and run helm upgrade", variable, value)
}

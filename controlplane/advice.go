package controlplane

// adviseFleet is the default of Config.AdviseSetting. A separate control plane does not know how the
// fleet's servers are started.
func adviseFleet(variable, value string) string {
	where := "the control plane, and restart it"
	switch variable {
	case "GUARDYN_ALLOWED_ORIGINS":
		where = "the control plane and every node, and restart them"
	case "GUARDYN_ALLOWED_FILES":
		where = "every node, and restart them"
	}
	return "set " + variable + "=" + value + " on " + where
}

package host

import "runtime/debug"

// Version returns the module version of this binary, or "(devel)" if it has none.
func Version() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "(devel)"
}

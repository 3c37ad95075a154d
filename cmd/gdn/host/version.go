package host

import (
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/prometheus/client_golang/prometheus"
)

// comingVersion is the number of the next release. tools/scripts/dist.sh reads it too.
const comingVersion = "v0.10.0"

// buildVersion is set by the linker in "make dist".
var buildVersion string

// pseudoVersion matches the time and the commit in Go's version of a commit without a tag.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})(\+dirty)?$`)

// Version returns the version of this binary.
func Version() string {
	if buildVersion != "" {
		return buildVersion
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return versionOfModule("")
	}
	return versionOfModule(info.Main.Version)
}

// versionOfModule returns a tag as it is, and otherwise the coming version with the commit, if Go
// recorded one. For example, v0.0.0-20270102060443-6d577eb8a1b2 becomes v0.10.0-dev+g6d577eb8a1b2.
func versionOfModule(module string) string {
	if module == "" || module == "(devel)" {
		return comingVersion + "-dev"
	}
	match := pseudoVersion.FindStringSubmatch(module)
	if match == nil {
		return module
	}
	version := comingVersion + "-dev+g" + match[1]
	if match[2] != "" {
		version += ".dirty"
	}
	return version
}

// BuildInfo returns a constant gauge whose labels identify this build.
func BuildInfo(name string) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: name, Help: "Always 1. The labels identify the build.",
		ConstLabels: prometheus.Labels{"version": Version(), "goversion": runtime.Version()},
	}, func() float64 { return 1 })
}

package edit

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// Codes of a sync's warnings about uploaded certificates.
const (
	codeCertificateIgnored = "certificate_ignored"
	codeCertificateOlder   = "certificate_older"
)

// uploadWarnings names the certificates of a file that a sync does not use, and those that would replace
// their renewal. have is nil for a new zone.
func uploadWarnings(have, want *gitops.Zone) (warnings []plan.Problem) {
	current, inFile := have.Uploads(), want.Uploads()
	for _, host := range slices.Sorted(maps.Keys(inFile)) {
		warn := func(code, cause, fix string) {
			warnings = append(warnings, plan.Problem{Zone: want.Name, Object: kinds.TLSHost.Title(host), Code: code, Cause: cause, Message: cause + "; " + fix})
		}
		switch {
		case inFile[host].Certificate == current[host].Certificate:
		case want.IgnoreCertificates[host]:
			warn(codeCertificateIgnored, "the host keeps what it has, because it is under "+gitops.IgnoreCertificatesKey,
				"remove its unused certificate from tls_hosts")
		case change.Renews(inFile[host], current[host]):
			until := kinds.UploadedUntil(current[host]).UTC().Format(time.DateOnly)
			warn(codeCertificateOlder, "the file's certificate replaces a newer one, which is valid until "+until,
				fmt.Sprintf("if a hook renews it, add %s: [%q] to the file", gitops.IgnoreCertificatesKey, host))
		}
	}
	return warnings
}

package edit

import (
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// Codes of a sync's warnings about uploaded certificates.
const (
	codeCertificateIgnored = "certificate_ignored"
	codeRenewalKept        = "renewal_kept" // as in a rollback
)

// uploadWarnings names the certificates of a file that a sync does not use. have is nil for a new zone.
func uploadWarnings(base change.SyncBase, have, want *gitops.Zone) (warnings []plan.Problem) {
	current, inFile := have.Uploads(), want.Uploads()
	for _, host := range slices.Sorted(maps.Keys(inFile)) {
		warn := func(code, cause, fix string) {
			warnings = append(warnings, plan.Problem{Zone: want.Name, Object: kinds.TLSHost.Title(host), Code: code, Cause: cause, Message: cause + "; " + fix})
		}
		key := gitops.ObjectKey{Kind: kinds.TLSHost.Kind, Name: host}
		switch {
		case inFile[host].Certificate == current[host].Certificate:
		case want.IgnoreCertificates[host]:
			warn(codeCertificateIgnored, "the host keeps what it has, because it is under "+gitops.IgnoreCertificatesKey,
				"remove its unused certificate from tls_hosts")
		case certfile.Supersedes(inFile[host].Certificate, current[host].Certificate) && !base.SetBySync(key, have.Objects[key]):
			warn(codeRenewalKept, "the host keeps its certificate, which was issued after that of the file",
				"list the host under "+gitops.IgnoreCertificatesKey+", or return to the older one with gdn tls add")
		}
	}
	return warnings
}

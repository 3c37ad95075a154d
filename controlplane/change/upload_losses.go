package change

import (
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// UploadsIn returns the certificates that operations give to TLS hosts, including fallbacks.
func UploadsIn(ops []Op) (uploads []Upload, _ error) {
	for _, op := range ops {
		if op.Item.Kind != kinds.TLSHost.ID || op.Action != Set {
			continue
		}
		z, err := op.Item.alone(op.Value)
		if err != nil {
			return nil, err
		}
		for host, h := range z.TLSHosts.All() {
			if h.Certificate != "" {
				uploads = append(uploads, Upload{Host: host, TLSHost: h, KeepManaged: op.KeepManaged})
			}
		}
	}
	return uploads, nil
}

// UploadLoss returns the effect of an upload that a forgotten hook, or one with stale files, would make.
// old is the TLS host that it replaces. isIssued says whether a CA has issued a managed certificate for the host.
func UploadLoss(zoneName zone.Name, old zone.TLSHost, u Upload, isIssued bool) (_ evidence.ImpactEffect, found bool) {
	apex, host := zoneName.String(), u.Host.String()
	offered, _ := certfile.Certificates([]byte(u.Certificate))
	served, _ := certfile.Certificates([]byte(old.Certificate))
	if len(offered) == 0 { // validation refuses it
		return evidence.ImpactEffect{}, false
	}
	after := "a certificate valid until " + offered[0].NotAfter.UTC().Format(time.DateOnly)

	if old.Managed && !u.Managed {
		// A host that has no certificate yet loses nothing.
		isLoss := u.KeepManaged && (isIssued || len(served) > 0)
		after += ", without automatic renewal"
		return evidence.Loss(evidence.CodeEndsManagement, apex, host, "a managed certificate", after, u.Certificate), isLoss
	}

	if !IsOlderUpload(u.TLSHost, old) {
		return evidence.ImpactEffect{}, false
	}
	before := "a newer certificate, valid until " + served[0].NotAfter.UTC().Format(time.DateOnly)
	return evidence.Loss(evidence.CodeOlderCertificate, apex, host, before, after, old.Certificate, u.Certificate), true
}

// IsOlderUpload reports whether next expires before old. That does not count if it was issued later, as when
// a CA shortens its lifetimes, or if it replaces a managed certificate, whose upload is only a fallback.
func IsOlderUpload(next, old zone.TLSHost) bool {
	offered, _ := certfile.Certificates([]byte(next.Certificate))
	served, _ := certfile.Certificates([]byte(old.Certificate))
	endsManagement := old.Managed && !next.Managed
	if endsManagement || len(offered) == 0 || len(served) == 0 {
		return false
	}
	return offered[0].NotAfter.Before(served[0].NotAfter) && !offered[0].NotBefore.After(served[0].NotBefore)
}

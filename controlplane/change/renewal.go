package change

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// An Upload is the certificate that a change set gives to one TLS host.
type Upload struct {
	Host zone.Name
	zone.TLSHost
	KeepManaged bool // replacing a managed certificate needs consent
}

// UploadOf returns c's upload, if that is its only operation. c.Content must be loaded.
func UploadOf(c *Change) (u Upload, ok bool) {
	if c.Kind != KindOps || len(c.Content.Zones) != 1 || len(c.Content.Zones[0].Ops) != 1 {
		return u, false
	}
	content := c.Content.Zones[0]
	op := content.Ops[0]
	if op.Item.Kind != kinds.TLSHost.ID {
		return u, false
	}
	if len(content.Edits) == 1 { // unlike the operation, this has an inherited key
		op.Value = content.Edits[0].After
	}
	z, err := op.Item.alone(op.Value)
	for host, h := range z.TLSHosts.All() {
		u = Upload{Host: host, TLSHost: h}
	}
	return u, err == nil && u.Certificate != "" && !u.Managed
}

// IsRenewalOf reports whether c only renews an uploaded certificate of live, which may be nil.
func IsRenewalOf(live *zone.Zone, c *Change) bool {
	u, ok := UploadOf(c)
	return ok && live != nil && Renews(live.TLSHosts.At(u.Host), u.TLSHost)
}

// Renews reports whether two uploaded certificates have the same names, and next expires later.
func Renews(old, next zone.TLSHost) bool {
	return !old.Managed && !next.Managed && certfile.Renews(old.Certificate, next.Certificate)
}

// RenewalStays says that an undo or a rollback leaves a renewal, whose content must be loaded. advice is
// a further clause with the command that undoes it.
func RenewalStays(c *Change) (cause, advice string) {
	u, _ := UploadOf(c)
	id := shortid.Of(c.ID)
	return fmt.Sprintf("change %s stays, because it only renews the certificate of %s", id, u.Host), "; to undo that renewal: gdn undo " + id
}

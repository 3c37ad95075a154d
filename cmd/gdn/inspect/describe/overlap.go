package describe

import (
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// Overlap describes the assets that a site still serves from its previous release.
func Overlap(o client.ReleaseOverlap) string {
	return safetext.Terminal(fmt.Sprintf("%s%s also serves hashed scripts, styles, fonts and WebAssembly from %s until %s",
		o.Host, o.Prefix, o.Directory, o.Until.UTC().Format("2006-01-02 15:04 MST")))
}

// OverlapWithPurge is like Overlap, and adds the command that ends the overlap.
func OverlapWithPurge(o client.ReleaseOverlap) string {
	// A purge cannot name a wildcard, but one of any host that it covers has the same effect.
	host := strings.Replace(o.Host, "*", "any-host", 1)
	return Overlap(o) + safetext.Terminal("; to end that now, run gdn purge "+o.Zone+" --prefix "+host+"/")
}

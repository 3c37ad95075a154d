package gitops

import (
	"encoding/hex"
	"fmt"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// Diff markers for edits.
const (
	Add    = "+"
	Remove = "-"
	Change = "~"
)

// Edit describes one difference between a saved zone and its file.
type Edit struct {
	Sign   string
	Object string // "dns", "pool web"
	Text   string
	// Site and Summary are as in a line of a plan.
	Site, Summary string
}

// Put is an object to save. Before is nil for a new object.
type Put struct {
	ObjectKey
	Before, After []byte
}

// Diff lists the differences in one zone. A Sign of Add or Remove means that the zone itself is
// created or deleted.
type Diff struct {
	Zone  string
	Sign  string
	Edits []Edit
	// Records counts the saved records, and Removed those deleted without a replacement.
	Records, Removed int
	// NeedsPrune reports whether anything is removed.
	NeedsPrune bool
	Puts       []Put
	Deletes    []Put // After is nil
	// Fingerprint changes whenever the edits or a saved object do. Other records do not affect it.
	Fingerprint string
}

// Compare returns the edits that turn have into want, or nil if they are equal. A nil zone is absent.
func Compare(have, want *Zone) *Diff {
	z := &Diff{Sign: Change}
	if have == nil {
		z.Sign, have = Add, NewZone(want.Name)
	}
	z.Zone, z.Records = have.Name.String(), len(have.Records)
	if want == nil {
		z.Sign, z.Removed, z.NeedsPrune = Remove, z.Records, true
	} else {
		c := comparison{Diff: z}
		c.compareRecords(have.Name, have.Records, want.Records)
		for _, k := range kinds.All() {
			c.compareObjects(k, have, want)
		}
		c.describeSites(have, want)
	}
	if z.Sign == Change && len(z.Edits) == 0 {
		return nil
	}
	revision := have.Revision
	if z.Sign == Change { // the deletion of a zone affects all its records, but lists none
		revision = have.ObjectRevision
	}
	z.Fingerprint = z.hash(have.ID, revision)
	return z
}

func (z *Diff) hash(id zone.ID, revision int64) string {
	h := blake3.New()
	fmt.Fprintln(h, id, revision, z.Sign)
	for _, e := range z.Edits {
		fmt.Fprintf(h, "{%q %q %q}", e.Sign, e.Object, e.Text)
	}
	for _, p := range z.Puts {
		// A hash of a secret would let a viewer test guesses.
		public, _ := p.Kind.JSON.ForViewer(p.After)
		fmt.Fprintf(h, "%s", public)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

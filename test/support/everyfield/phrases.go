package everyfield

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// WantPhrases checks that the output of a command has the phrase of each edited option, setting and cache
// field, and no secret.
func (c Case) WantPhrases(t *testing.T, command, output string) {
	t.Helper()
	if strings.Contains(output, Secret) {
		t.Errorf("%s: %s shows a secret: %s", c, command, output)
	}
	for _, edits := range zonediff.OfEachObject(c.Before, c.After) {
		for _, p := range edits.Phrases() {
			// A verbose plan has only the digest of a certificate, and so no date.
			const date = " of an unreadable date"
			shown := strings.Contains(strings.ReplaceAll(output, date, ""), strings.ReplaceAll(p.String(), date, ""))
			if isOption := p.Row != nil || p.Object.Kind == zonediff.CachePolicy; isOption && !shown {
				t.Errorf("%s: %s lacks %q: %s", c, command, p, output)
			}
		}
	}
}

package timeline

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/review"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/test/support/everyfield"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Databases hold both kinds of fingerprint, so an existing line of this file must never change.
func TestStoredFingerprintsOfEveryField(t *testing.T) {
	everyfield.Golden(t, "testdata/fingerprints.golden", *update, func(c everyfield.Case) string {
		ofEdits := must(change.Fingerprints(c.Before, c.After))
		ofValues := must(change.ValuesAfter(must(change.Between(c.Before, c.After))))
		return fmt.Sprintf("%x/%x", ofEdits, ofValues)
	})
}

func historyOf(c everyfield.Case) string {
	objects := must(review.Objects(c.Before, c.After))
	return describeZone(plan.ZoneChange{Name: c.After.Name, Action: snapshot.ActionChange, Objects: objects})
}

func syncOf(c everyfield.Case) string {
	d := gitops.Compare(must(gitops.FromConfig(c.Before)), must(gitops.FromConfig(c.After)))
	if d == nil {
		return ""
	}
	var lines []string
	for _, e := range d.Edits {
		lines = append(lines, e.Sign+" "+e.Text)
	}
	return strings.Join(lines, " & ")
}

func TestWordingOfEveryField(t *testing.T) {
	everyfield.Golden(t, "testdata/history.golden", *update, historyOf)
}

// The plan and the console have the same test in their packages.
func TestHistorySyncAndChangeHaveTheSamePhrases(t *testing.T) {
	for _, c := range everyfield.Cases() {
		stored := &change.Change{Content: new(change.Content)}
		stored.Zones = []change.ZoneRef{{Name: c.After.Name}}
		stored.Content.Zones = []change.ZoneContent{{Edits: must(change.Between(c.Before, c.After))}}
		c.WantPhrases(t, "the history", historyOf(c))
		c.WantPhrases(t, "a sync", syncOf(c))
		c.WantPhrases(t, "a change", fmt.Sprint(change.DescribeFor(model.Principal{}, stored)))

		mayOnlyPublish := model.Principal{Scope: &model.TokenScope{Actions: []model.TokenAction{model.TokenPublish}}}
		if text := fmt.Sprint(change.DescribeFor(mayOnlyPublish, stored)); c.After.Records == nil && strings.Contains(text, "→") {
			t.Errorf("%s: a token that may not read sees %s", c, text)
		}
	}
}

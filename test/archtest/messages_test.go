package archtest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// searchesMessage matches a search in a text that is written for people, and a cut before its fix.
var searchesMessage = regexp.MustCompile(`strings\.(Cut|Contains|Has|Index|LastIndex|Split)\w*\(` +
	`([\w.]+\.(Message|Detail|Reason|Summary|Cause|Fix|Error\(\)),|.*, "; "\))`)

// messageReaders lists the files that may search messages, with the number of searches in each.
var messageReaders = map[string]int{
	"barrier/resolution.go":                  2, // rows that releases wrote without a cause
	"barrier/barriertest/clauses_propose.go": 1, // a conformance suite
	"barrier/barriertest/clauses_roster.go":  1,
	"controlplane/api/routes_ruletest.go":    1, // one validation error on each line
	"cmd/gdn/cli/publishcmd/change.go":       1, // prints only the first line
	"protocol/evidence/finding.go":           1, // the cause of an effect is a key, not a sentence
	// These leave out a text that another one repeats, and take no meaning from it.
	"cmd/gdn/cli/publishcmd/impact.go":      1,
	"cmd/gdn/cli/publishcmd/trial_brief.go": 1,
	"controlplane/fleet/problems_merge.go":  1,
}

func TestNoCodeParsesAMessage(t *testing.T) {
	files(t, func(rel string, body []byte) {
		isSource := strings.HasSuffix(rel, ".templ") || strings.HasSuffix(rel, ".go") && !strings.HasSuffix(rel, "_test.go")
		isSupport := slices.ContainsFunc([]string{"test", "tools", "controlplane/store/storetest"}, func(dir string) bool { return within(rel, dir) })
		if !isSource || isSupport {
			return
		}
		if found := searchesMessage.FindAll(body, -1); len(found) > messageReaders[rel] {
			t.Errorf("%s searches a message; use a code or a field instead: %q", rel, found)
		}
	})
}

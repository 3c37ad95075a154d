package fleettest_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

var sourceTree = os.DirFS("../..")

// followedElsewhere has the offers that need more than an office, such as a restored database, a CA
// or a parent zone. Each has the file of the test that follows it, and the text with which it does.
var followedElsewhere = map[remedy.Advice]struct{ file, text string }{
	remedy.AwaitOutcome:           {here + "bake_warn_test.go", "remedy.AwaitOutcome"},
	remedy.KeepNames:              {here + "destinations_test.go", "takes(remedy.KeepNames"},
	remedy.AfterWait:              {here + "destinations_test.go", "takes(remedy.AfterWait"},
	remedy.SaveSwap:               {here + "destinations_test.go", "takes(remedy.SaveSwap"},
	remedy.SaveInstead:            {here + "now_risks_test.go", "takes(remedy.SaveInstead"},
	remedy.RepeatEdit:             {here + "now_risks_test.go", "takes(remedy.RepeatEdit"},
	remedy.ApplyFirst:             {here + "now_risks_test.go", "takes(remedy.ApplyFirst"},
	remedy.TryAgain:               {here + "bake_control_test.go", "takes(remedy.TryAgain"},
	remedy.AcceptHarm:             {here + "bake_control_test.go", "takes(remedy.AcceptHarm"},
	remedy.UndoVersion:            {here + "undo_urgent_test.go", "takes(remedy.UndoVersion"},
	remedy.UndoNow:                {here + "undo_urgent_test.go", "remedy.UndoNow"},
	remedy.RollBackNow:            {here + "undo_urgent_test.go", "remedy.RollBackNow"},
	remedy.AcceptUnchecked:        {here + "offers_test.go", "takes(remedy.AcceptUnchecked"},
	remedy.AdoptFirst:             {here + "offers_test.go", "takes(remedy.AdoptFirst"},
	"gdn recover --adopt":         {here + "offers_test.go", "gdn recover --adopt"},
	"gdn apply":                   {here + "offers_test.go", `"gdn apply"`},
	"gdn join-token create":       {"test/e2e/firstserver_integration_test.go", `gdn("join-token", "create")`},
	"gdn zone prove {zone}":       {"test/e2e/ownership_integration_test.go", `gdn("zone", "prove"`},
	"gdn tls renew {zone} {name}": {"test/e2e/acme_renewal_integration_test.go", `gdn("tls", "renew"`},
}

const here = "test/fleettest/"

func sourceOf(t *testing.T, file string) string {
	t.Helper()
	source, err := fs.ReadFile(sourceTree, file)
	if err != nil {
		t.Fatal(err)
	}
	return string(source)
}

func TestEveryOfferedCommandHasACase(t *testing.T) {
	offers := map[string]bool{}
	source := sourceOf(t, "protocol/remedy/advice.go")
	for _, m := range regexp.MustCompile(`Advice += "(.*)"`).FindAllStringSubmatch(source, -1) {
		offers[m[1]] = true
	}
	blank := regexp.MustCompile(`\b(FILE|DIRECTORY|DURATION|RANGE|SOCKET|TARGET)\b|\{backend\}`)
	for _, d := range problem.Declarations() {
		for _, fix := range d.Fixes {
			if fix.Command != "" && !blank.MatchString(fix.Command) {
				offers[fix.Command] = true
			}
		}
	}
	covered := slices.Clone(readingFixes)
	for _, c := range offerCases {
		covered = append(covered, string(c.offer))
	}
	for offer, test := range followedElsewhere {
		if strings.Contains(sourceOf(t, test.file), test.text) {
			covered = append(covered, string(offer))
		}
	}
	for offer := range offers {
		if !slices.Contains(covered, offer) {
			t.Errorf("add a case to offerCases that provokes and follows %q", offer)
		}
	}
	for _, offer := range covered {
		if !offers[offer] {
			t.Errorf("nothing offers %q", offer)
		}
	}
}

// An offer that a guard words itself would escape TestEveryOfferedCommandHasACase.
func TestOnlyRemedyWordsOffers(t *testing.T) {
	for _, pattern := range []string{"cmd/gdn/cli/*.go", "cmd/gdn/cli/*/*.go", "controlplane/*/*.go", "protocol/evidence/*.go", "edge/safeguard/*/*.go"} {
		files, err := fs.Glob(sourceTree, pattern)
		if len(files) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, file := range files {
			if !strings.HasSuffix(file, "_test.go") && strings.Contains(sourceOf(t, file), ", run: ") {
				t.Errorf("%s offers a command; declare a remedy.Advice for it", file)
			}
		}
	}
}

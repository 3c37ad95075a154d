package archtest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// elsewhere lists, by package, the edge's bounds that need no row of their own in limits.md. Each is
// covered by another row or page, or applies only within one message.
var elsewhere = map[string]string{
	"edge":                 "maxErrors",                                                                                   // of one error's text
	"edge/dns":             "maxKeyTTL maxLabel maxSignedTTL maxSignedExpire maxSignedRefresh maxSigningWaits maxPointer", // of the format
	"edge/rrset":           "MaxName maxLabel",                                                                            // of the format
	"edge/safeguard/probe": "maxChangedOrigins maxControlLag maxDetail maxGroupedSubjects maxRepeating",
	"edge/alias":           "maxFileSize maxRefresh maxRetry maxUnusedAge",
	"edge/originaddr":      "maxFailures",
	"edge/releases":        "maxEarlier maxStateSize",
	"edge/phproot":         "maxPlaceholder", // docs/guide/php.md
	"edge/web":             "maxFetches maxTold maxWrite",

	"edge/safeguard/filesample": "maxFiles maxDirectories maxEntries maxListed",
	"edge/http/h2server":        "maxBudget maxIdleWorkers",
	"edge/simulator":            "maxOwnRedirects",
	"edge/password":             "maxRest",
	"edge/safeguard/shape":      "maxDepth maxName",
	"edge/http/compress":        "maxBodies maxStreams maxZstdWindow", // docs/reference/limits.md, under Compression
	"edge/decision":             "maxAliases",
	"edge/safeguard/replay":     "maxPath maxRedirects maxNoiseEvery maxPartners maxParts maxTimedUpload",
	"edge/safeguard/traffic": "MaxBodyTime MaxReplyBody MaxRepeated maxAliasHops maxGroupLength maxHeaderBytes maxIdleDecays maxOpen " +
		"maxPressure maxRemembered maxSharedLimits maxShift maxStanding maxWatchGroups",
	"edge/http/originclient": "MaxInlineBody maxSweep",
	"edge/proxycache":        "maxDiscard maxRounds",
}

// ownPages lists the packages that this test skips, because limits.md has a separate table for each.
var ownPages = map[string]bool{"cache": true, "function": true}

// TestBoundsOfTheEdgeAreLimits requires each constant that is named like a limit to be listed in
// inOrder, unlisted or elsewhere.
func TestBoundsOfTheEdgeAreLimits(t *testing.T) {
	s := newSources(t)
	dirs, err := filepath.Glob(filepath.Join(top(t), "edge", "*"))
	if err != nil {
		t.Fatal(err)
	}
	known := make(map[string]bool)
	for _, row := range slices.Concat(inOrder, unlisted) {
		known[row.source] = true
	}
	for dir, names := range elsewhere {
		for name := range strings.FieldsSeq(names) {
			known[dir+" "+name] = true
			if !slices.Contains(s.bounds(dir), name) {
				t.Errorf("%s has no %s any more", dir, name)
			}
		}
	}
	all := []string{"edge"}
	for _, d := range dirs {
		if ownPages[filepath.Base(d)] {
			continue
		}
		if i, err := os.Stat(d); err == nil && i.IsDir() {
			all = append(all, "edge/"+filepath.Base(d))
		}
	}
	inner, err := os.ReadDir(filepath.Join(top(t), "edge", "http"))
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range inner {
		all = append(all, "edge/http/"+d.Name())
	}
	all = append(all, "edge/safeguard/probe")
	for _, dir := range all {
		for _, name := range s.bounds(dir) {
			if !known[dir+" "+name] {
				t.Errorf("%s in %s: add this limit to docs/reference/limits.md if users need it, and otherwise to unlisted", name, dir)
			}
		}
	}
}

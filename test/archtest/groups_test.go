package archtest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// groups lists the folders of "internal". A package may depend on its own group and on later ones.
var groups = []string{"testing", "controlplane", "protocol", "safeguard", "config", "syntax", "text", "sys"}

// belowZone lists the groups that package zone may use, and that therefore must not use it.
var belowZone = []string{"syntax", "text", "sys"}

// commandFolders lists the folders of "cmd/gdn/internal".
var commandFolders = []string{"alias", "cli", "console", "fleettest", "host", "inspect"}

// groupOf returns the folder of "internal" that contains a package, or "" if it is elsewhere.
func groupOf(rel string) string {
	below, ok := strings.CutPrefix(rel, "internal/")
	if !ok {
		return ""
	}
	group, _, _ := strings.Cut(below, "/")
	return group
}

// groupProblems reports how a package breaks the layout of "internal".
func groupProblems(p goPackage) []string {
	from, ours := own(p.ImportPath)
	group := groupOf(from)
	if !ours || group == "" {
		return nil
	}
	// The control plane is the only group whose folder is also a package.
	isFolder := from == "internal/"+group && group != "controlplane"
	if isFolder || !slices.Contains(groups, group) {
		return []string{fmt.Sprintf("%s belongs to no group: move it below one of %v", from, groups)}
	}
	earlier := groups[:slices.Index(groups, group)]
	var problems []string
	for _, dep := range p.Deps {
		to, ours := own(dep)
		if !ours {
			continue
		}
		reachesZone := within(to, "zone") && slices.Contains(belowZone, group)
		if reachesZone || slices.Contains(earlier, groupOf(to)) {
			problems = append(problems, fmt.Sprintf("%s must not depend on %s", from, to))
		}
	}
	return problems
}

func TestInternalGroupsAreOrdered(t *testing.T) {
	for _, p := range list(t) {
		for _, problem := range groupProblems(p) {
			t.Error(problem)
		}
	}
}

func TestGroupProblemsAreDetected(t *testing.T) {
	for _, tt := range []struct {
		from, to string
		want     int
	}{
		{"internal/config/new", "internal/text/plural", 0},
		{"internal/config/new", "internal/config/site", 0},
		{"internal/config/new", "zone", 0},
		{"internal/controlplane", "internal/protocol/events", 0},
		{"internal/testing/new", "internal/controlplane", 0},
		{"internal/text/new", "internal/syntax/expr", 1},
		{"internal/safeguard/new", "internal/protocol/events", 1},
		{"internal/sys/new", "zone", 1},
		{"internal/new", "zone", 1},
		{"internal/new/part", "zone", 1},
		{"internal/config", "zone", 1},
	} {
		p := goPackage{ImportPath: module + "/" + tt.from, Deps: []string{module + "/" + tt.to}}
		if got := groupProblems(p); len(got) != tt.want {
			t.Errorf("%s depends on %s: got %q, want %d problems", tt.from, tt.to, got, tt.want)
		}
	}
}

func TestCommandPackagesAreGrouped(t *testing.T) {
	entries, err := os.ReadDir(filepath.Join(top(t), "cmd/gdn/internal"))
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if entry.IsDir() && !slices.Contains(commandFolders, entry.Name()) {
			t.Errorf("move cmd/gdn/internal/%s below one of %v", entry.Name(), commandFolders)
		}
	}
}

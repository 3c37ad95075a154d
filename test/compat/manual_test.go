package compat

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// codeSections are the sections of the manual that name every code of some source files.
var codeSections = []struct {
	page, heading string
	files         string   // a regular expression for the end of their paths
	except        []string // codes that a reader of this section never gets
}{
	{"reference/http-api.md", "Errors", `api/(failure|condition|query|routes_(config|rollout|signin))\.go`, []string{"client_gone"}},
	{"operations/high-availability.md", "Readiness", `api/routes_public\.go`, nil},
	{"operations/troubleshooting.md", "A node rejects a snapshot", `(node/\w+|seal/refusal)\.go`, []string{"purges_invalid"}},
	{"reference/nginx-caddy.md", "Verification", `siteverify/\w+\.go`, nil},
	{"reference/zone-files.md", "Verification", `zoneverify/\w+\.go`, nil},
	{"reference/zone-files.md", "Warnings", `zone/zonefile\w*\.go`, nil},
	{"reference/zone-configuration.md", "Site options", `lint/sitecheck\.go`, nil},
	{"reference/urls.md", "Literals in rules", `lint/(rulecheck|parameters|quantifier|rewrite)\.go`, nil},
	{"spec/rollout.md", "Errors", `barrier/errors\.go`, nil},
}

// TestManualCodes compares the manual's tables of codes with the source, in both directions.
func TestManualCodes(t *testing.T) {
	t.Parallel()
	source := parseSource(t, moduleRoot)

	t.Run("listed codes exist", func(t *testing.T) {
		literals := stringLiterals(source)
		pages, err := filepath.Glob(filepath.Join(moduleRoot, "docs/*/*.md"))
		check(t, err)
		listed := 0
		for _, page := range pages {
			text, err := os.ReadFile(page)
			check(t, err)
			for _, code := range tableCodes(string(text)) {
				listed++
				if !literals[code] {
					t.Errorf("%s lists the code %q, which is not in the source", page, code)
				}
			}
		}
		if listed == 0 {
			t.Error("found no table of codes")
		}
	})

	for _, s := range codeSections {
		t.Run(s.page+"#"+s.heading, func(t *testing.T) {
			section := manualSection(t, s.page, s.heading)
			codes := codesInFiles(source, s.files)
			if len(codes) == 0 {
				t.Fatalf("found no code in %s", s.files)
			}
			for _, code := range codes {
				documented := strings.Contains(section, "`"+code+"`")
				if !documented && !slices.Contains(s.except, code) {
					t.Errorf("the section lacks the code %q", code)
				}
			}
		})
	}
}

func stringLiterals(source []sourceFile) map[string]bool {
	literals := map[string]bool{}
	for _, file := range source {
		for n := range ast.Preorder(file.syntax) {
			if value, ok := n.(*ast.BasicLit); ok {
				literals[literal(value)] = true
			}
		}
	}
	return literals
}

func codesInFiles(source []sourceFile, pattern string) []string {
	selected := regexp.MustCompile("/" + pattern + "$")
	files := map[*ast.File]string{}
	for _, file := range source {
		if selected.MatchString(file.path) {
			files[file.syntax] = filepath.Dir(file.path)
		}
	}
	return errorCodes(files)
}

// manualSection returns the text between a heading and the next one.
func manualSection(t *testing.T, page, heading string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(moduleRoot, "docs", page))
	check(t, err)
	_, rest, found := strings.Cut(string(text), "# "+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q", page, heading)
	}
	section, _, _ := strings.Cut(rest, "\n#")
	return section
}

var (
	markdownTable = regexp.MustCompile(`(?m)(^\|.*\n)+`)
	codeColumn    = regexp.MustCompile(`^ (Code|Warning|State|Kind|Health) $`)
	quotedCode    = regexp.MustCompile("`([a-z]\\w*)`")
)

// tableCodes returns the codes in the first column of codes of each table on a page.
func tableCodes(page string) (codes []string) {
	for _, table := range markdownTable.FindAllString(page, -1) {
		header, rows, _ := strings.Cut(table, "\n")
		column := slices.IndexFunc(strings.Split(header, "|"), codeColumn.MatchString)
		if column < 0 {
			continue
		}
		for row := range strings.Lines(rows) {
			cells := strings.Split(row, "|")
			for _, match := range quotedCode.FindAllStringSubmatch(cells[column], -1) {
				codes = append(codes, match[1])
			}
		}
	}
	return codes
}

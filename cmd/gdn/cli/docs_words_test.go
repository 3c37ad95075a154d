package cli_test

import (
	"bytes"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/zone"
)

// TestTheGuideHasEveryWord: what can be written into a rule, a pool, a balancer, a policy or a setting stands in the guide, which is
// for people, and not in the reference of commands alone.
func TestTheGuideHasEveryWord(t *testing.T) {
	pages, err := filepath.Glob("../../../docs/guide/*.md")
	if err != nil || len(pages) < 10 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	// These reference pages complete the guides.
	for _, name := range []string{"actions.md", "dns.md", "expressions.md", "pools.md", "safeguards.md", "urls.md", "zone-configuration.md"} {
		pages = append(pages, "../../../docs/reference/"+name)
	}
	said := make(map[string]bool)
	code := regexp.MustCompile("`[^`\n]+`")
	word := regexp.MustCompile(`[a-z_][a-z0-9_.]*`)
	for _, page := range pages {
		for _, span := range code.FindAllString(prose(t, page), -1) {
			for _, w := range word.FindAllString(span, -1) {
				said[w] = true
			}
		}
		for _, b := range readBlocks(t, page) {
			if b.language == "yaml" {
				for _, w := range word.FindAllString(b.text, -1) {
					said[w] = true
				}
			}
		}
	}
	expect := func(kind, word string) {
		t.Helper()
		if !said[word] {
			t.Errorf("the guide has no %s %s", kind, word)
		}
	}
	for _, phase := range zone.Phases() {
		expect("phase", string(phase))
		for _, action := range phase.Actions() {
			expect("action", string(action))
		}
	}
	for _, v := range []any{
		zone.Rule{},
		zone.Parameters{},
		zone.Pool{},
		zone.Origin{},
		zone.HealthCheck{},
		zone.OutlierDetection{},
		zone.LoadBalancer{},
		zone.Sticky{},
		zone.CachePolicy{},
		zone.List{},
	} {
		of := reflect.TypeOf(v)
		for i := range of.NumField() {
			name, _, _ := strings.Cut(of.Field(i).Tag.Get("json"), ",")
			expect("member of "+of.Name(), name)
		}
	}
	for _, key := range zone.SettingKeys() {
		key, _, _ = strings.Cut(key, ".503") // the page of a status stands for all of them
		if key == "error_pages" {
			key = "error_pages."
		}
		expect("setting", key)
	}
}

// TestRunningAFleetHasEveryVariable checks that the environment reference lists every variable
// in the help of gdn serve and gdn edge.
func TestRunningAFleetHasEveryVariable(t *testing.T) {
	page := prose(t, "../../../docs/reference/environment.md")
	variable := regexp.MustCompile(`GUARDYN_[A-Z0-9_]*[A-Z0-9]`)
	for _, command := range []string{"serve", "edge"} {
		var help, errs bytes.Buffer
		if code := cli.Run(t.Context(), []string{command, "--help"}, cli.Env{Stdout: &help, Stderr: &errs}); code != 0 {
			t.Fatalf("gdn %s --help: %d, %s", command, code, &errs)
		}
		own, _, _ := strings.Cut(help.String(), "\nUsage:\n") // before the flags, which every command has
		names := variable.FindAllString(own, -1)
		if len(names) < 5 {
			t.Fatalf("the help of gdn %s names %d variables", command, len(names))
		}
		for _, name := range names {
			if !strings.Contains(page, "| `"+name+"`") {
				t.Errorf("environment.md has no row for %s, which gdn %s reads", name, command)
			}
		}
	}
}

func TestSiteOptionsTableMatchesTheFlags(t *testing.T) {
	var help, errs bytes.Buffer
	if code := cli.Run(t.Context(), []string{"site", "set", "--help"}, cli.Env{Stdout: &help, Stderr: &errs}); code != 0 {
		t.Fatalf("gdn site set --help: %d, %s", code, &errs)
	}
	_, own, _ := strings.Cut(help.String(), "\nFlags:\n")
	own, _, _ = strings.Cut(own, "\n\n")
	var flags []string
	for _, match := range regexp.MustCompile(`(?m)^ {6}(--[a-z-]+)`).FindAllStringSubmatch(own, -1) {
		flags = append(flags, match[1])
	}

	page := prose(t, "../../../docs/reference/zone-configuration.md")
	_, table, _ := strings.Cut(page, "| Option | Applies to |")
	table, _, _ = strings.Cut(table, "\n\n")
	firstCells := regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(table, -1)
	listed := regexp.MustCompile(`--[a-z][a-z-]*`).FindAllString(strings.Join(firstCells, ""), -1)
	// These flags control the command, and are not saved with the site.
	listed = append(listed, "--accept", "--dry-run", "--json", "--path", "--now", "--replace", "--unset")

	slices.Sort(flags)
	slices.Sort(listed)
	if !slices.Equal(listed, flags) {
		t.Errorf("the table of site options accounts for\n%v\nbut gdn site set has\n%v", listed, flags)
	}
}

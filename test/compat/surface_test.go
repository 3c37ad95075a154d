package compat

import (
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
)

// releasedLines returns the lines of a fixture of the last release.
func releasedLines(t testing.TB, name string) []string {
	text := readFile(t, lastRelease.fixtures(), name)
	return strings.Split(strings.TrimSpace(text), "\n")
}

// validValues gives a value to each flag that rejects 0.
var validValues = strings.NewReplacer("--expect=0", "--expect="+strings.Repeat("0", 64), "--version=0", "--version=1",
	"--axfr=0", "--axfr=127.0.0.1", "--against=0", "--against=127.0.0.1",
	"--accept=0", "--accept=3f9a2c1b", "--unset=0", "--unset=cache")

// withValidValues returns a line of commands.txt with flag values that its release accepted.
func withValidValues(line string) string {
	line = validValues.Replace(line)
	// Only these commands, and those with --now, reject a timeout of 0. The others must continue to
	// accept it.
	command := strings.Fields(line)[1]
	waitsForChange := slices.Contains([]string{"change", "record", "sync", "tls", "undo"}, command)
	if waitsForChange || strings.Contains(line, " --now ") {
		return strings.Replace(line, "--timeout=0", "--timeout=1s", 1)
	}
	return line
}

// Each line of commands.txt is a command with all its flags. With --help the flags are parsed but
// nothing runs, and a flag that has become hidden or deprecated still passes.
func TestCommandsAndFlags(t *testing.T) {
	t.Parallel()
	g := newGDN(t, current(t))
	for _, line := range releasedLines(t, "commands.txt") {
		command, flags, _ := strings.Cut(withValidValues(withoutRemovedFlags(line)), " -")
		help, err := g.try(strings.TrimPrefix(command, "gdn") + " --help -" + flags)
		_, usage, _ := strings.Cut(help, "Usage:")
		if err != nil {
			t.Error(err)
		} else if !strings.HasPrefix(strings.Join(strings.Fields(usage), " "), command+" ") {
			t.Errorf("command %q was removed", command)
		}
	}
}

func TestVariables(t *testing.T) {
	g := newGDN(t, current(t))
	for _, name := range releasedLines(t, "variables.txt") {
		g = g.with(name + "=1")
	}
	if _, err := g.try("keys generate"); err != nil {
		t.Error(err)
	}
	if _, err := g.with("GUARDYN_MISSPELLED=1").try("keys generate"); err == nil {
		t.Error("an unknown variable was accepted, so this test cannot detect a removed one")
	}
}

func TestHTTPAPI(t *testing.T) {
	t.Parallel()
	got := flattenAPI(t, newGDN(t, current(t)).openAPI())
	want := flattenAPI(t, readFile(t, lastRelease.unpack(t, "openapi").dir, "openapi.json"))
	for _, item := range slices.Sorted(maps.Keys(want)) {
		if !got[item] && !removedFields.MatchString(item) {
			t.Errorf("removed or changed: %s", item)
		}
	}
}

// openAPI returns the operator's document, which includes the routes hidden from other users.
func (g gdn) openAPI() string {
	g.dir = g.t.TempDir()
	g = g.with(g.bootstrap(sqliteURL)...).at(freeAddr(g.t))
	defer g.serve(sqliteURL)()
	document, err := request("GET", g.getenv("GUARDYN_API_URL")+"/openapi.json", "",
		http.Header{"Authorization": {"Bearer " + g.getenv("GUARDYN_TOKEN")}})
	check(g.t, err)
	return document
}

// flattenAPI lists every route, parameter, status and typed field. It resolves schema references,
// so the names and packages of the Go types do not matter.
func flattenAPI(t testing.TB, text string) map[string]bool {
	document := decode[struct {
		Paths      object
		Components struct{ Schemas object }
	}](t, text)
	items := map[string]bool{}
	var walk func(at string, v any, refs []string)
	walk = func(at string, v any, refs []string) {
		fields, ok := v.(object)
		if !ok {
			return
		}
		items[at] = true
		for key, v := range fields {
			_, nested := v.(object)
			switch {
			case nested:
				walk(at+" "+key, v, refs)
			case key == "type":
				items[fmt.Sprint(at, ": ", v)] = true
			case key == "anyOf":
				for _, alternative := range v.([]any) {
					walk(at, alternative, refs)
				}
			case key == "parameters":
				for _, p := range v.([]any) {
					walk(fmt.Sprint(at, " ", p.(object)["in"], " ", p.(object)["name"]), p, refs)
				}
			case key == "$ref" && !slices.Contains(refs, v.(string)):
				walk(at, document.Components.Schemas[path.Base(v.(string))], append(refs, v.(string)))
			}
		}
	}
	walk("route", document.Paths, nil)
	return items
}

package standalone

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var knownSettings = append([]string{"GUARDYN_A", "GUARDYN_B", "GUARDYN_ACCESS_LOG"}, inputFileSettings...)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func settingsFrom(t testing.TB, dir, text string) (*Settings, error) {
	must(t, os.WriteFile(filepath.Join(dir, SettingsFile), []byte(text), 0o644))
	return ReadSettings(dir, knownSettings)
}

func TestSettingsAsPeopleTypeThem(t *testing.T) {
	for text, want := range map[string]string{
		"GUARDYN_A=x":                              "x",
		"\ufeff# note\r\n\r\nGUARDYN_A=x\r\n":      "x",
		"# note\rGUARDYN_A=x\r":                    "x",
		"  export GUARDYN_A = a, b  # note\n":      "a, b",
		"GUARDYN_A=a#b=$c\n":                       "a#b=$c",
		"GUARDYN_A= # unset\n":                     "",
		`GUARDYN_A="a # \"b\"" # note`:             `a # "b"`,
		`GUARDYN_A='C:\dir'`:                       `C:\dir`,
		"#GUARDYN_A=old\nGUARDYN_A=x\nGUARDYN_B=y": "x",
	} {
		if s, err := settingsFrom(t, t.TempDir(), text); err != nil || s.Values()["GUARDYN_A"] != want {
			t.Errorf("%q: got %+v, %v; want %q", text, s, err, want)
		}
	}
}

func TestSettingsErrorsNameTheLineButNoValue(t *testing.T) {
	for text, want := range map[string]string{
		"\nhunter2":                      "line 2: write a variable",
		"hunter2==":                      "line 1: write a variable",
		"GUARDYN_A: hunter2":             "line 1: write a variable",
		"GUARDYN_C=hunter2":              "line 1: GUARDYN_C is not a setting",
		"GUARDYN_A=1\nGUARDYN_A=hunter2": "line 2: GUARDYN_A is also set on line 1",
		`GUARDYN_A="hunter2`:             "unclosed quote",
		`GUARDYN_A='a' hunter2`:          "text after the quote",
		"GUARDYN_A=“hunter2”":            "typographic quotes",
	} {
		_, err := settingsFrom(t, t.TempDir(), text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestUpdatePreservesEditsAndResolvesPaths(t *testing.T) {
	dir := t.TempDir()
	s, err := settingsFrom(t, dir, "# mine\nGUARDYN_A=old\nGUARDYN_B=gone\nGUARDYN_TLS_KEY = api.key # renewed daily\n")
	must(t, err)
	changed := s.Update(map[string]string{
		"GUARDYN_A": "new", "GUARDYN_B": "", "GUARDYN_ACME_CA_FILE": "", "GUARDYN_TLS_CERT": "api.pem",
		"GUARDYN_ACCESS_LOG": "stdout", "GUARDYN_SECRET_IDENTITIES": "AGE-SECRET-KEY-1X", "GUARDYN_TLS_KEY": filepath.Join(dir, "api.key"),
	}, "/srv")
	if want := []string{"GUARDYN_A", "GUARDYN_ACCESS_LOG", "GUARDYN_B", "GUARDYN_SECRET_IDENTITIES", "GUARDYN_TLS_CERT"}; !slices.Equal(changed, want) {
		t.Errorf("changed %q, want %q", changed, want)
	}
	must(t, s.Save())
	text, err := os.ReadFile(s.Path())
	must(t, err)
	if want := "# mine\nGUARDYN_A=new\nGUARDYN_TLS_KEY = api.key # renewed daily\nGUARDYN_ACCESS_LOG=stdout\n" +
		"GUARDYN_SECRET_IDENTITIES=AGE-SECRET-KEY-1X\nGUARDYN_TLS_CERT=/srv/api.pem\n"; string(text) != want {
		t.Errorf("saved:\n%s\nwant:\n%s", text, want)
	}
	must(t, os.Chmod(s.Path(), 0o644))
	must(t, s.Save())
	if info, err := os.Stat(s.Path()); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("an unchanged file stays readable: %v, %v", info, err)
	}
}

func FuzzSettingsRoundTrip(f *testing.F) {
	for _, value := range []string{"[::1]:80", " a # b ", "a\nGUARDYN_B=injected", `"'\`, "\xff\r\x00", "“a”"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		s, err := ReadSettings(t.TempDir(), knownSettings)
		must(t, err)
		s.Update(map[string]string{"GUARDYN_A": value}, "/")
		must(t, s.Save())
		again, err := ReadSettings(s.dir, knownSettings)
		must(t, err)
		if got := again.Values(); got["GUARDYN_A"] != value || !maps.Equal(got, s.Values()) {
			t.Errorf("saved %q, read %q", value, got)
		}
	})
}

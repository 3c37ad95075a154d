package strictyaml_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/test/support/testtext"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestAcceptedSyntax(t *testing.T) {
	for text, want := range map[string]string{
		"a: 1\n---\n":                         `{"a":1}`,
		"---\n---\na: 1\n...\n---\n# end\n":   `{"a":1}`,
		"# top\n%YAML 1.2\n---\na: 1\n":       `{"a":1}`,
		"{\n\t\"a\": \"\\/\\ud83d\\ude42\"}":  `{"a":"/🙂"}`,
		`a: ["\/", '\/', x\/y, "\\/", "\a"]`:  `{"a":["/","\\/","x\\/y","\\/","\u0007"]}`,
		"a: &x one\nb: *x":                    `{"a":"one","b":"one"}`,
		"- &x {a: 1, b: 1}\n- {<<: *x, a: 2}": `[{"a":1,"b":1},{"a":2,"b":1}]`,
		"<<: [{a: 1}, {<<: {b: 3}, a: 2}]":    `{"a":1,"b":3}`,
		`"<<": no`:                            `{"<<":"no"}`,
	} {
		for name, data := range testtext.Encodings(text) {
			if d := strictyaml.Read(data); len(d.Problems()) > 0 || string(d.Text()) != want {
				t.Errorf("%q, %s: got %s, %v; want %s", text, name, d.Text(), d.Problems(), want)
			}
		}
	}
}

func TestProblemsNameTheFix(t *testing.T) {
	for line, want := range map[string]string{
		"@: x": `"@":`, "*: x": `"@":`, "*.dev: x": `"*.dev":`, "\tb: x": "use spaces",
		"b: caf\xe9": "save the file as UTF-8", "b: \x1b": "U+001B", `b: "C:\dir"`: "single quotes",
		`b: "open`: "closing quote", "b: [1, 2": "closing bracket", "b: *none": "earlier anchor",
		"  b: x": "align", "b:x": "a space", "<<<<<<< HEAD": "conflict", "b: &x [*x]": "itself",
		"b: &x {<<: *x}": "itself", "b: [&x ! y, *x]": "tags", "b: [&x 010, *x]": "leading zeros",
		"```": "Markdown code block", "```yaml": "Markdown code block",
		"<<: {c: 1, c: 2}": "already defined", "b: {<<: {}, <<: {}}": "one merge key",
	} {
		p := strictyaml.Read([]byte("a: 1\n" + line + "\n")).Problems()
		if len(p) != 1 || p[0].Line != 2 || !strings.Contains(p[0].Message, want) {
			t.Errorf("%q: got %v, want %q at line 2", line, p, want)
		}
	}
}

func TestAliasExpansionIsLimited(t *testing.T) {
	for _, format := range []string{"- &a%d [*a%d, *a%[2]d]\n", "- &a%d {<<: [*a%d, *a%[2]d]}\n"} {
		text := "- &a0 {}\n"
		for i := range 50 {
			text += fmt.Sprintf(format, i+1, i)
		}
		if p := strictyaml.Read([]byte(text)).Problems(); len(p) != 1 || !strings.Contains(p[0].Message, "aliases expand") {
			t.Errorf("%q: got %v", format, p)
		}
	}
}

func TestNoBreakSpaceIsNamed(t *testing.T) {
	for _, text := range []string{"zone:\u00a0example.com\nrecords: {}\n", "records:\u00a0\n  www:\n    A: [192.0.2.1]\n"} {
		if p := strictyaml.Read([]byte(text)).Problems(); len(p) != 1 || p[0].Line != 1 || !strings.Contains(p[0].Message, "no-break") {
			t.Errorf("%q: got %v", text, p)
		}
	}
}

func TestSpellingsDependOnTheField(t *testing.T) {
	type fields struct {
		On      bool          `json:"on"`
		Text    string        `json:"text"`
		TTL     uint32        `json:"ttl"`
		Limit   uint32        `json:"limit"`
		MaxTTL  zone.Duration `json:"max_ttl"`
		Timeout zone.Duration `json:"timeout"`
	}
	for text, want := range map[string]fields{
		"{on: Yes, text: no}": {On: true, Text: "no"}, "on: off": {}, "ttl: 1H30m": {TTL: 5400},
		"max_ttl: 60": {MaxTTL: zone.Duration(time.Minute)}, "timeout: 1d": {Timeout: zone.Duration(24 * time.Hour)},
	} {
		var got fields
		if p := strictyaml.Read([]byte(text)).Decode(&got); len(p) > 0 || got != want {
			t.Errorf("%s: got %+v, %v", text, got, p)
		}
	}
	for text, want := range map[string]string{
		"on: maybe": "true or false", "timeout: 500": "500s", "ttl: 1500ms": "seconds",
		"limit: 1h": "whole number", "limit: -1": "from 0 to 4294967295",
	} {
		if p := strictyaml.Read([]byte(text)).Decode(new(fields)); len(p) != 1 || !strings.Contains(p[0].Message, want) {
			t.Errorf("%s: got %v, want %q", text, p, want)
		}
	}
}

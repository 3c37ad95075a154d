package strictyaml_test

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/test/support/testtext"
)

func TestAlteredValuesAreRejectedAtTheirLine(t *testing.T) {
	for _, value := range []string{
		`! has(a, "b")`, `!has(a, "b")`, `!(a > 1)`, `! (a > 1)`, `!ok`, `!!str a`, `! "a"`, `!<!> a`,
		"!\tok", "!\n      ok", "! |\n      ok", `! [a]`, `[é, ! b]`, `{! k: v}`, `{!x k: v}`,
		`&word rest`, `&& b`, `*.example.org`, `*word`, `@`, `%a`, `"a" == b`, `a ? b : c`, `{topic}`,
		`010`, `-010`, `08`, `1_000`, `0b11`, `1.10`, `1e3`, `99999999999999999999`, `5`, `True`,
		`ticket #12`, `path == "/a # b"`, `path == 'a # b'`, `#fff`, `[f(a, b)]`, `[say "a, b"]`,
	} {
		text := "# rules\nrules:\n  - a: é\n    b: x\n    c: " + value + "\n\n    d: y\n  - a: z\n"
		for name, data := range testtext.Encodings(text) {
			var into map[string][]map[string]string
			p := strictyaml.Read(data).Decode(&into)
			if len(p) != 1 || p[0].Line != 5 || !strings.Contains(p[0].Message, "quote") {
				t.Errorf("%s, %s: got %v, want advice to quote at line 5", value, name, p)
			}
		}
	}
}

func TestAlteredValuesInOtherPositions(t *testing.T) {
	for text, line := range map[string]int{
		"TXT: [a,b]": 1,
		"a: [v=DMARC1; rua=mailto:a@example.org,mailto:b@example.org]": 1,
		"AAAA:\n  - 2001:db8::\n":                                      2,
		"! a: b":                                                       1,
		"weight: 010":                                                  1,
		"weight: 1_0":                                                  1,
		"TXT:\n  - color=red #fff\n":                                   2,
		"password: open #sesame\n":                                     1,
		"a: see our #faq\n":                                            1,
		"a: one\n  two #3\n":                                           2,
		"a:\n  - one\n   - two\n":                                      3,
		"a: 'x\u2028 y'\nb: ! c":                                       3,
	} {
		for name, data := range testtext.Encodings(text) {
			if p := strictyaml.Read(data).Problems(); len(p) != 1 || p[0].Line != line {
				t.Errorf("%q, %s: got %v, want one problem at line %d", text, name, p, line)
			}
		}
	}
}

func TestUnambiguousValuesAreAccepted(t *testing.T) {
	for value, want := range map[string]string{
		`'! a #b'`: `"! a #b"`, `a && !b`: `"a && !b"`, `in/#`: `"in/#"`, `"010" #c`: `"010"`,
		`block #why`: `"block"`, `a == 'b' #why`: `"a == 'b'"`,
		`block # why`: `"block"`, `block ## why`: `"block"`, `it's ok # isn't it`: `"it's ok"`,
		`a == 'b' # or 'c'`: `"a == 'b'"`, "|-\n  ! a #b": `"! a #b"`, "a\n  - b": `"a - b"`,
		"a\n#b": `"a"`, `0`: `0`, `-10 #c`: `-10`, `0x10`: `16`, `no`: `"no"`, `1:30`: `"1:30"`,
		`2026-01-02`: `"2026-01-02"`, `[f(a), b]`: `["f(a)","b"]`,
		`[GET,POST]`: `["GET","POST"]`, `[10 a,20 b]`: `["10 a","20 b"]`, `[a=1 b, c]`: `["a=1 b","c"]`,
	} {
		for name, data := range testtext.Encodings("k: " + value + "\n") {
			d := strictyaml.Read(data)
			got := strings.TrimSpace(string(d.Text()))
			if len(d.Problems()) > 0 || got != `{"k":`+want+`}` {
				t.Errorf("%s, %s: got %s, %v; want %s", value, name, got, d.Problems(), want)
			}
		}
	}
}

package safetext

import (
	"strings"
	"testing"
)

func TestEscaping(t *testing.T) {
	for _, tt := range []struct{ in, escape, visible, terminal, blank string }{
		{`é "a" \`, `é "a" \`, `é "a" \`, `é "a" \`, `é "a" \`},
		{"a\n\x1b", `a\n\x1b`, `a\n\x1b`, `a\x0a\x1b`, "a  "},
		{"\u009b\u202e\U000e0041", `\u009b\u202e\U000e0041`, `\u009b\u202e\U000e0041`, `\x9b\u202e\U000e0041`, "   "},
		{"\u00a0", `\u00a0`, `\u00a0`, "\u00a0", " "},
		{"\xff\xfe\ufffd", `\xff\xfe` + "\ufffd", "\ufffd\ufffd\ufffd", `\xff\xfe` + "\ufffd", "\ufffd\ufffd\ufffd"},
	} {
		got := [...]string{Escape(tt.in), Visible(tt.in), Terminal(tt.in), Blank(tt.in)}
		if want := [...]string{tt.escape, tt.visible, tt.terminal, tt.blank}; got != want {
			t.Errorf("%q: got %q, want %q", tt.in, got, want)
		}
		if got, want := IsPrintable(tt.in), tt.in == tt.escape; got != want {
			t.Errorf("IsPrintable(%q) = %v", tt.in, got)
		}
	}
	if got, want := TerminalLines("a\r\nb"), "a\\x0d\nb"; got != want {
		t.Errorf("TerminalLines = %q, want %q", got, want)
	}
}

func TestShorteningKeepsWholeCharacters(t *testing.T) {
	long := strings.Repeat("a", MaxQuoted-1)
	for _, tt := range [][2]string{
		{Clip("aéb", 2), "a"},
		{Clip("a\xffb", 9), "ab"},
		{OneLine(" a\n\tb c", 6), "a b"},
		{Shorten("aé", 3), "aé"},
		{Shorten("aéb", 2), "a…"},
		{Quote(long + "\n"), `"` + long + `\n"`},
		{Quote(long + "é"), `"` + long + `"…`},
	} {
		if tt[0] != tt[1] {
			t.Errorf("got %q, want %q", tt[0], tt[1])
		}
	}
}

package newline

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestEveryEndingBecomesLF(t *testing.T) {
	for text, want := range map[string]string{
		"":                "",
		"a\nb":            "a\nb",
		"a\r\nb\r\n":      "a\nb\n",
		"a\rb\r":          "a\nb\n",
		"a\r\r\n\n\rb":    "a\n\n\n\nb",
		"caf\xe9\x00\r\n": "caf\xe9\x00\n",
	} {
		if got := ToLF(text); got != want {
			t.Errorf("ToLF(%q) = %q, want %q", text, got, want)
		}
		got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(text))))
		if err != nil || string(got) != want {
			t.Errorf("reading %q by the byte: got %q, %v; want %q", text, got, err, want)
		}
	}
}

package textfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDecode(t *testing.T) {
	for data, want := range map[string]string{
		"":                      "",
		"x":                     "x",
		"caf\xe9 \xff\r\n":      "caf\xe9 \xff\r\n",
		"\uFEFFcaf\xe9\n\uFEFF": "caf\xe9\n\uFEFF",
		"a\x00b\x00":            "a\x00b\x00",
		"\xff\xfea\x00\xe9\x00": "aé",
		"\xfe\xff\x00a\x00\xe9": "aé",
		"\xff\xfea\x00\x3d\xd8": "a\uFFFD",
		"\xff\xfea\x00b":        "a\uFFFD",
		"\xff\xfe":              "",

		// UTF-8 needs more bytes for these characters than UTF-16.
		"\xff\xfe" + strings.Repeat("\xac\x20", 5000): strings.Repeat("€", 5000),
	} {
		if got := Decode([]byte(data)); string(got) != want {
			t.Errorf("%q: got %q, want %q", data, got, want)
		}
	}
}

func TestReadFileLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for limit, want := range map[int64]string{100: "100 bytes", 4096: "4 KiB", 1 << 20: "1 MiB"} {
		if err := os.WriteFile(path, make([]byte, limit+1), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadFile(path, limit+1); err != nil {
			t.Errorf("at the limit: %v", err)
		}
		_, err := ReadFile(path, limit)
		if _, ok := errors.AsType[*TooLargeError](err); !ok || !strings.HasSuffix(err.Error(), path+": larger than the limit of "+want) {
			t.Errorf("over %s: got %v", want, err)
		}
	}
}

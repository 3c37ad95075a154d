package textfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/testing/testtext"
)

func TestDecodeEncodings(t *testing.T) {
	for _, want := range []string{"", "x", "a\n\nb\n", "一覧: café 🙂\nnext: 1"} {
		for name, data := range testtext.Encodings(want) {
			if got, err := Decode(data); err != nil || string(got) != want {
				t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
			}
		}
	}
}

func TestDecodeOctets(t *testing.T) {
	for data, want := range map[string]string{
		"caf\xe9 \xff\r\n":     "caf\xe9 \xff\n",
		"a\x00b TXT x":         "a\x00b TXT x",
		"\uFEFFa\r\n\uFEFFb\r": "a\nb\n",
		"a\uFEFFb":             "a\uFEFFb",
	} {
		if got, err := Decode([]byte(data)); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v; want %q", data, got, err, want)
		}
	}
}

func TestDecodeRejectsDamagedUTF16(t *testing.T) {
	for _, tail := range []string{"b", "\x00\xd8", "\x00\xd8b\x00", "\x00\xdc"} {
		_, err := Decode([]byte("\xff\xfea\x00\n\x00" + tail))
		if err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%q: got %v, want an error at line 2", tail, err)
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

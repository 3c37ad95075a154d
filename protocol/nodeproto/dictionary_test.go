package nodeproto

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/seal"
)

func TestHeldDictionary(t *testing.T) {
	d := seal.DictionaryOf([]byte("held"))
	good := ":" + base64.StdEncoding.EncodeToString(d[:]) + ":"
	for _, row := range []struct {
		name      string
		accept    []string
		available []string
		want      bool
	}{
		{"as a node says it", []string{"dcz"}, []string{good}, true},
		{"among others", []string{"gzip, br;q=0.5", "zstd, DCZ ;q=0.1"}, []string{good}, true},
		{"weight 0", []string{"dcz;q=0"}, []string{good}, false},
		{"weight 0.000", []string{"gzip, dcz; q=0.000"}, []string{good}, false},
		{"not accepted", []string{"identity"}, []string{good}, false},
		{"anything is accepted", []string{"*"}, []string{good}, false},
		{"no Accept-Encoding", nil, []string{good}, false},
		{"no dictionary", []string{"dcz"}, nil, false},
		{"twice", []string{"dcz"}, []string{good, good}, false},
		{"without colons", []string{"dcz"}, []string{strings.Trim(good, ":")}, false},
		{"another letter for a colon", []string{"dcz"}, []string{"x" + good[1:]}, false},
		{"base64url", []string{"dcz"}, []string{":" + strings.Repeat("_", 43) + "=:"}, false},
		{"bits after the end", []string{"dcz"}, []string{":" + strings.Repeat("A", 42) + "B=:"}, false},
		{"a parameter", []string{"dcz"}, []string{good + ";a"}, false},
		{"31 bytes", []string{"dcz"}, []string{":" + base64.StdEncoding.EncodeToString(d[1:]) + ":"}, false},
	} {
		got := HeldDictionary(http.Header{"Accept-Encoding": row.accept, "Available-Dictionary": row.available})
		if want := (seal.DictionaryID{}); got != want && !row.want || row.want && got != d {
			t.Errorf("%s: %x", row.name, got)
		}
	}
	if got := HeldDictionary(DictionaryHeaders(d)); got != d {
		t.Errorf("what a client says is read as %x", got)
	}
}

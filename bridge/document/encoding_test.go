package document_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/test/support/testtext"
)

func TestEncodingDoesNotChangeDigest(t *testing.T) {
	text, err := os.ReadFile("../../test/compat/testdata/input/bridge.yaml")
	if err != nil {
		t.Fatal(err)
	}
	want, err := document.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range testtext.Encodings("%YAML 1.2\n---\n" + string(text) + "---\n") {
		saved, err := document.WithVersion(data, 7)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, err := document.Parse(saved); err != nil || got.Version != 7 || got.Digest() != want.Digest() {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

// Cluster members parse the canonical form, in which aliases are written out.
func TestAliasesCannotExceedTheSizeLimit(t *testing.T) {
	for sessions, fits := range map[int]bool{10: true, 190: false} {
		text := "sessions:\n- &first {id: first, kind: nats, url: 'nats://127.0.0.1', credentials: 'file:" + strings.Repeat("x", 2000) + "'}\n"
		for i := range sessions {
			text += fmt.Sprintf("- {<<: *first, id: s%d}\n", i)
		}
		_, err := document.Parse([]byte(text))
		if fits != (err == nil) || !fits && !strings.Contains(err.Error(), "aliases") {
			t.Errorf("%d sessions: got %.300v", sessions, err)
		}
	}
}

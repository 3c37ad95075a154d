package api

import (
	"bytes"
	"net/http"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// What a client makes of an answer's coding, whatever it asked for.
func TestNodeClientCodings(t *testing.T) {
	held := seal.DictionaryOf([]byte("held"))
	for _, row := range []struct {
		name      string
		held      seal.DictionaryID
		encoding  []string
		signature string
		coded     bool
		fails     bool
	}{
		{name: "nothing is held"},
		{name: "a control plane that does not know of it", held: held},
		{name: "coded", held: held, encoding: []string{"dcz"}, signature: "s", coded: true},
		{name: "coded, unsigned: the node judges that", held: held, encoding: []string{"dcz"}, coded: true},
		{name: "not asked for", encoding: []string{"dcz"}, fails: true},
		{name: "recoded on the way", held: held, encoding: []string{"gzip"}, fails: true},
		{name: "twice", held: held, encoding: []string{"dcz", "dcz"}, fails: true},
		{name: "and another", held: held, encoding: []string{"dcz, gzip"}, fails: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := nodeClientOf(t, func(r *http.Request) (*http.Response, error) {
				if got := nodeproto.HeldDictionary(r.Header); got != row.held || r.URL.Query().Has("dictionary") {
					t.Errorf("asked with %x: %v", got, r.Header)
				}
				h := artefactHeader()
				h["Content-Encoding"] = row.encoding
				if row.encoding == nil {
					delete(h, "Content-Encoding")
				}
				if row.signature != "" {
					h.Set(seal.HeaderCoding, row.signature)
				}
				b := &body{ctx: r.Context(), n: 10, total: 10}
				return &http.Response{StatusCode: 200, Status: "200 OK", Header: h, Body: b, ContentLength: 10, Request: r}, nil
			})
			a, err := c.Poll(t.Context(), nodeproto.Poll{Dictionary: row.held})
			switch {
			case row.fails:
				if err == nil || a.Artefact != nil {
					t.Errorf("%+v, %v", a, err)
				}
			case err != nil || a.Artefact == nil || (a.Coding != nil) != row.coded:
				t.Errorf("%+v, %v", a, err)
			case row.coded:
				if !bytes.Equal(a.Coding.Body, make([]byte, 10)) || a.Coding.Signature != row.signature || a.Artefact.Payload != nil {
					t.Errorf("%+v", a)
				}
			case len(a.Artefact.Payload) != 10:
				t.Errorf("%+v", a.Artefact)
			}
		})
	}
}

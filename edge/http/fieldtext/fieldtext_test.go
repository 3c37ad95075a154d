package fieldtext

import (
	"net/http"
	"strings"
	"testing"

	"golang.org/x/net/http/httpguts"

	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
)

func TestEveryByteAtEveryOffsetOfAValue(t *testing.T) {
	for _, filler := range []string{" ", "~", "\x80", "\xff", "\t"} {
		for length := 1; length <= 3*wordSize+1; length++ {
			for offset := range length {
				value := []byte(strings.Repeat(filler, length))
				for b := range 256 {
					value[offset] = byte(b)
					if got := ValidValue(string(value)); got != httpguts.ValidHeaderFieldValue(string(value)) {
						t.Fatalf("ValidValue(%q) is %t", value, got)
					}
				}
			}
		}
	}
}

// FuzzNames checks that the table of common names changes no result.
func FuzzNames(f *testing.F) {
	for name := range strings.FieldsSeq(commonNames + " x-other x_real_ip a^ \x7f") {
		f.Add(name, http.CanonicalHeaderKey(name))
		f.Add(http.CanonicalHeaderKey(name), strings.ToUpper(name))
		f.Add(strings.ToUpper(name[:1])+name[1:], "a~")
	}
	f.Add("", "")
	f.Fuzz(func(t *testing.T, name, other string) {
		valid, canonical, lower := httpguts.ValidHeaderFieldName(name), http.CanonicalHeaderKey(name), strings.ToLower(name)
		if got, ok := Canonical(name); got != canonical || ok != valid || ValidName(name) != valid {
			t.Errorf("Canonical(%q) = %q, %t", name, got, ok)
		}
		if got, ok := Lower(name); got != lower || ok != valid {
			t.Errorf("Lower(%q) = %q, %t", name, got, ok)
		}
		if got, ok := FromLower(name); got != canonical || ok != (valid && name == lower) {
			t.Errorf("FromLower(%q) = %q, %t", name, got, ok)
		}
		if valid && httpguts.ValidHeaderFieldName(other) && SameName(name, other) != strings.EqualFold(name, other) {
			t.Errorf("SameName(%q, %q) is wrong", name, other)
		}
		if Ordinary(name) && (fieldname.HopByHop(canonical) || fieldname.Reserved(canonical) || fieldname.AddressClaim(canonical)) {
			t.Errorf("%q counts as ordinary", name)
		}
	})
}

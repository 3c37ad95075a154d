package shortid

import (
	"strings"
	"testing"
)

func TestShortIDSelectsItsID(t *testing.T) {
	id := New()
	first, last, ok := Range(strings.ToUpper(Of(id)))
	if len(Of(id)) != 13 || !ok || id < first || id > last {
		t.Errorf("%s is abbreviated to %s, which selects %s to %s", id, Of(id), first, last)
	}
}

func TestOtherIDsStayWhole(t *testing.T) {
	for _, id := range []string{"", "v12-v10", "019b6f3a-1c2d-7e4f-8a6b-0123456789ab"} {
		if got := Of(id); got != id {
			t.Errorf("%q became %q", id, got)
		}
	}
}

func TestMalformedPrefixes(t *testing.T) {
	for _, prefix := range []string{"", "abc", "abc%", "abcd-", "0123456789", "ééé", New() + "0"} {
		if _, _, ok := Range(prefix); ok {
			t.Errorf("%q is accepted", prefix)
		}
	}
}

package zonecmd

import "testing"

func TestSecretValue(t *testing.T) {
	for data, want := range map[string]string{
		" a\r\nb \r\n": " a\r\nb ", "\uFEFFab\n": "ab", "\xff\xfea\x00b\x00\r\x00\n\x00": "ab",
		"a\x00b\x00xy": "", "\x00a\x00b\x80\x81": "", "\xff\x01": "",
	} {
		if got, err := secretValue([]byte(data)); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", data, got, err, want)
		}
	}
}

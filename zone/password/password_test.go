package password

import (
	"maps"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

func TestHashUsesTheWholePassword(t *testing.T) {
	longest := strings.Repeat("é", maxLength/2)
	hash, err := Hash(longest)
	if err != nil || bcrypt.CompareHashAndPassword([]byte(hash), []byte(longest)) != nil {
		t.Errorf("got %q, %v", hash, err)
	}
	for text, want := range map[string]string{longest + "x": "73 bytes", "": "empty"} {
		if _, err := Hash(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestParseHtpasswd(t *testing.T) {
	const hash = "$2y$05$abcdefghijklmnopqrstuuABCDEFGHIJKLMNOPQRSTUVWXYZ01234"
	users, err := ParseHtpasswd("# staff\nalice:" + hash + " \n\n  bob:" + hash + ":comment")
	if err != nil || !maps.Equal(users, map[string]string{"alice": hash, "bob": hash}) {
		t.Errorf("got %v, %v", users, err)
	}
	for text, want := range map[string]string{
		"\nalice:$apr1$secret":              "line 2: auth: user \"alice\": the password must be a bcrypt hash",
		"secret":                            "line 1: write NAME:HASH",
		"alice:":                            "line 1: write NAME:HASH",
		"alice:" + hash + "\nalice:" + hash: "line 2: user \"alice\" is listed twice",
		"# nobody":                          "there is no user",
	} {
		if _, err := ParseHtpasswd(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

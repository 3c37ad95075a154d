package passwordhash

import (
	"strings"
	"testing"
)

func TestParseRefusesWithoutQuoting(t *testing.T) {
	digest := strings.Repeat("a", 43)
	for text, want := range map[string]string{
		"6izFEs6QdL4/Q":                         "DES crypt",
		"{PLAIN}secret":                         "plain text",
		"$apr1$secret$short":                    "must be",
		"{SHA}c2VjcmV0":                         "must be",
		"{SHA}kPD7W6rOK8KdpmAL\nffwOKqVgraA=":   "must be",
		"$5$$" + digest:                         "must be",
		"$5$rounds=05000$secret$" + digest:      "must be",
		"$5$rounds=999$secret$" + digest:        "has 999 rounds",
		"$5$rounds=535000$secret$" + digest:     "has 535000 rounds",
		"$2y$15$secretsecr" + digest:            "has cost 15",
		"$argon2id$v=19$m=65536,t=3$secret$abc": "must be",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

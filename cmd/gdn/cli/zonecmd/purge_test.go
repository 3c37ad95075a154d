package zonecmd

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestPurgeSubject(t *testing.T) {
	for want, p := range map[string]client.Purge{
		"everything": {Kind: "all"}, "URL https://a.example/": {Kind: "url", Values: []string{"https://a.example/"}},
		"2 URLs": {Kind: "url", Values: make([]string, 2)}, "prefix a/": {Kind: "prefix", Values: []string{"a/"}},
		"3 prefixes": {Kind: "prefix", Values: make([]string, 3)}, "tag x": {Kind: "tag", Values: []string{"x"}}, "2 tags": {Kind: "tag", Values: make([]string, 2)},
	} {
		if got := purgeSubject(&p); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	p := client.Purge{Nodes: 9, Done: 4, Waiting: []string{"a", "b", "c", "d", "e"}}
	if got := purgeLine(&p, 3*time.Second); got != "4 of 9 nodes  3s  waiting for a, b, c and 2 more" {
		t.Errorf("line of progress %q", got)
	}
}

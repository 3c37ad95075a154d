package kinds

import (
	"strings"
	"testing"
)

func TestCredentialsInHeadersAreHiddenAndInherited(t *testing.T) {
	codec := LoadBalancer.JSON
	stored, err := codec.Normalize("www.example.com", []byte(`{"pools":["a"],"headers":{"request":{"authorization":"Bearer secret","x-tier":"edge"}},
		"paths":{"/a":{"headers":{"request":{"X-Api-Key":"secret","Authorization":""}}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	exported, _ := codec.ForViewer(stored)
	_, reviewed := codec.Review(nil, stored)
	if shown := string(exported) + string(reviewed); strings.Contains(shown, "secret") || strings.Count(shown, "edge") != 2 {
		t.Errorf("shown: %s", shown)
	}
	if again, _ := codec.Inherit(exported, stored); string(again) != string(stored) || codec.CheckWrite(stored, exported) != nil {
		t.Errorf("a viewer's export became %s", again)
	}
	if err := codec.CheckWrite(nil, exported); err == nil || !strings.Contains(err.Error(), "X-Api-Key has no saved value") {
		t.Errorf("in a new zone: got %v", err)
	}
}

package kinds

import (
	"strings"
	"testing"
)

func TestPasswordHashesAreHiddenAndInherited(t *testing.T) {
	hash := "$2y$05$secret" + strings.Repeat("x", 47)
	codec := LoadBalancer.JSON
	stored, err := codec.Normalize("www.example.com", []byte(`{"pools":["a"],"auth":{"users":{"ann":"`+hash+`"}},"paths":{"/a/":{"auth":{"users":{"bob":"`+hash+`"}}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	exported, _ := codec.ForViewer(stored)
	_, reviewed := codec.Review(nil, stored)
	if shown := string(exported) + string(reviewed); strings.Contains(shown, "secret") || strings.Count(shown, "bob") != 2 {
		t.Errorf("shown: %s", shown)
	}
	if exported, err = codec.Normalize("www.example.com", exported); err != nil {
		t.Fatal(err)
	}
	if again, _ := codec.Inherit(exported, stored); string(again) != string(stored) || codec.CheckWrite(stored, exported) != nil {
		t.Errorf("a viewer's export became %s", again)
	}
	if err := codec.CheckWrite(nil, exported); err == nil || !strings.Contains(err.Error(), `user "bob" has no saved password`) {
		t.Errorf("in a new zone: got %v", err)
	}
}

package edits

import (
	"testing"

	"github.com/go-json-experiment/json"
)

func TestRemains(t *testing.T) {
	for name, tc := range map[string]struct {
		versions string // before, after and later
		want     bool
	}{
		"undone beside another edit":  {`{"a":1}, {"a":2}, {"a":1,"b":1}`, false},
		"kept beside another edit":    {`{"a":1}, {"a":2}, {"a":2,"b":1}`, true},
		"replaced by a third value":   {`{"a":1}, {"a":2}, {"a":3}`, false},
		"one of two undone":           {`{"a":1,"b":1}, {"a":2,"b":2}, {"a":1,"b":2}`, true},
		"field still removed":         {`{"a":{"x":1}}, {}, {"b":1}`, true},
		"added object edited":         {`null, {"x":1}, {"x":1,"y":1}`, true},
		"edited object deleted":       {`{"x":1}, {"x":2}, null`, false},
		"added element shifted":       {`[1], [1,2], [3,1,2]`, true},
		"added element removed":       {`[1], [1,2], [3,1]`, false},
		"element still removed":       {`[1,2], [1], [1,3]`, true},
		"only the addition undone":    {`[1,2], [1,3], [1]`, true},
		"wrong origin given a weight": {`[{"url":1}], [{"url":2}], [{"url":2,"weight":5}]`, true},
		"wrong origin corrected":      {`[{"n":0,"url":1}], [{"n":0,"url":2}], [{"n":0,"url":3}]`, false},
		"order kept":                  {`[1,2], [2,1], [2,3,1]`, true},
		"order restored":              {`[1,2], [2,1], [1,3,2]`, false},
	} {
		var v [3]any
		if err := json.Unmarshal([]byte("["+tc.versions+"]"), &v); err != nil {
			t.Fatal(err)
		}
		if got := remains(v[0], v[1], v[2]); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

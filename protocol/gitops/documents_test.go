package gitops

import (
	"strings"
	"testing"
)

func TestFileHoldsSeveralZones(t *testing.T) {
	const a, b = "zone: a.example\n", "zone: b.example\n"
	for _, c := range []struct{ file, want string }{
		{a + "---\n" + b, "a.example b.example"},
		{"# all\n---\n" + a + "---\n--- # empty\n" + b + "---\n# end", "a.example b.example"},
		{"%YAML 1.2\n---\n" + a + "...\n%YAML 1.2\n---\n" + b + "...\n", "a.example b.example"},
		{"\ufeffzone: a.example\r\n--- \r\nzone: b.example", "a.example b.example"},
		{"--- {zone: a.example}\n--- {zone: b.example}", "a.example b.example"},
		{a + "records:\n  x:\n    TXT:\n    - |-\n      ---\n", "a.example"},
		{a + "---\n" + a, "f:3: zone a.example is already defined"},
		{a + "---\n" + b + "\nsties: {}", "f:5: "},
		{a + "---\n" + b + b, "line 3"},
		{a + "---\nsites: {}", "f:3: the required field zone is missing"},
		{a + "sites: {www.b.example: 192.0.2.1}", "start another zone in this file"},
		{"---\n", "the file is empty"},
	} {
		var r Reader
		r.AddYAML("f", []byte(c.file))
		zones, problems := r.Zones()
		var got []string
		for _, z := range zones {
			got = append(got, z.Name.String())
		}
		for _, p := range problems {
			got = append(got, p.In(p.File))
		}
		if !strings.Contains(strings.Join(got, " "), c.want) {
			t.Errorf("%q: got %q, want %q", c.file, got, c.want)
		}
	}
}

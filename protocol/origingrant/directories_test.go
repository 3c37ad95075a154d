package origingrant

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestGateEnforcesDirectories(t *testing.T) {
	owners := new(fair.Owners)
	owners.Set("a", "A")
	owners.Set("b", "B")
	value, err := EncodeAll([]Grant{
		{Directory: "/srv/www", Workspace: "A"}, {Directory: "/srv/www/b", Workspace: "B"}, {Range: netip.MustParsePrefix("10.0.0.0/8"), Workspace: "A"},
	})
	if err != nil || len(Decode(value)) != 1 {
		t.Fatalf("got %v and %v", value, err)
	}
	g := NewGate(owners)
	g.Await()
	if err := CheckDirectory(g, "a", "/opt", "/opt"); !errors.Is(err, ErrDirectoryUndecided) {
		t.Errorf("before the grants arrive: %v", err)
	}
	Load(g, value)
	for _, c := range []struct {
		zone zone.ID
		dir  string
		want error
	}{
		{"a", "/srv/www/a", nil},
		{"a", "/srv/www/b2", nil},
		{"b", "/srv/www/b/v1", nil},
		{"b", "/srv/www2", nil},
		{"a", "/srv/www/b/v1", ErrDirectoryDenied},
		{"b", "/srv/www/a", ErrDirectoryDenied},
		{"a", "/srv/www", ErrDirectoryDenied},
		{"b", "/srv", ErrDirectoryDenied}, // they contain the other's
		{"new", "/srv/www/a", ErrDirectoryUndecided},
	} {
		if err := CheckDirectory(g, c.zone, c.dir, c.dir); !errors.Is(err, c.want) {
			t.Errorf("zone %s, %s: got %v, want %v", c.zone, c.dir, err, c.want)
		}
	}
	for target, want := range map[string]error{"/srv/www/b/v2": nil, "/srv/www/a": ErrDirectoryDenied, "/srv/other": ErrDirectoryDenied} {
		if err := CheckDirectory(g, "b", "/srv/www/b/current", target); !errors.Is(err, want) {
			t.Errorf("a link to %s: got %v, want %v", target, err, want)
		}
	}
}

func TestDirectoryPathsAreLimited(t *testing.T) {
	var grants []Grant
	for i := range 100 {
		grants = append(grants, Grant{Directory: fmt.Sprint("/", strings.Repeat("d", 200), i), Workspace: "A"})
	}
	if _, err := EncodeAll(grants); !errors.Is(err, ErrPathsTooLong) {
		t.Errorf("got %v", err)
	}
}

func TestGateNeedsAGrantWithSeveralWorkspaces(t *testing.T) {
	owners := new(fair.Owners)
	owners.Set("a", "A")
	owners.Set("b", "A")
	g := NewGate(owners)
	_, value := EncodeInherited(Grant{Directory: "/srv/a"})
	LoadInherited(g, "a", value)
	SetNeedsGrant(g, true)
	for use, want := range map[Use]error{
		{"a", "/srv/a"}:      nil,
		{"a", "/srv/a/link"}: ErrDirectoryDenied,
		{"a", "/srv/b"}:      ErrDirectoryDenied,
		{"b", "/srv/a"}:      ErrDirectoryDenied,
	} {
		if err := CheckDirectory(g, use.Zone, use.Directory, use.Directory); !errors.Is(err, want) {
			t.Errorf("%v: got %v, want %v", use, err, want)
		}
	}
}

func TestClosedDirectories(t *testing.T) {
	for steps, want := range map[string]string{
		"+A/w -A/w":                     "map[/w:[-]]",
		"+A/w +B/w -A/w":                "map[/w:[B]]",
		"+A/w -A/w +B/w":                "map[/w:[B]]",
		"+A/w +A/w/x -A/w/x":            "map[/w:[A]]",
		"+A/w +B/w/x -B/w/x":            "map[/w:[A] /w/x:[-]]",
		"+A/w +B/w/x -B/w/x +A/w":       "map[/w:[A] /w/x:[-]]",
		"+B/w/x -B/w/x +A/w":            "map[/w:[A]]",
		"+A/w/x +B/w/x/y -B/w/x/y +C/w": "map[/w:[C] /w/x:[A] /w/x/y:[-]]",
	} {
		var grants []Grant
		for step := range strings.FieldsSeq(steps) {
			workspace, dir := step[1:2], step[2:]
			if step[0] == '+' {
				grants = Add(grants, Grant{Directory: dir, Workspace: workspace})
			} else {
				grants, _ = Revoke(grants, dir, workspace)
			}
		}
		if got := fmt.Sprint(NewDirectories(grants)); got != want {
			t.Errorf("%s: got %s, want %s", steps, got, want)
		}
	}
}

func TestInheritedGrantsCountTowardsNoLimit(t *testing.T) {
	var grants []Grant
	for i := range 10 * MaxGrants {
		grants = append(grants, Grant{Directory: fmt.Sprint("/srv/", i), Terms: Terms{Zone: "a"}})
	}
	if value, err := EncodeAll(grants); err != nil || len(value) > 0 {
		t.Errorf("got %d keys and %v", len(value), err)
	}
}

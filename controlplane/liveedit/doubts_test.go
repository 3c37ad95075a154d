package liveedit

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestOnlyANewPublicRootIsADoubt(t *testing.T) {
	withSites := func(directories ...string) *zone.Zone {
		name := func(text string) zone.Name {
			parsed, err := zone.ParseName(text)
			if err != nil {
				t.Fatal(err)
			}
			return parsed
		}
		z := &zone.Zone{Name: name("example.com")}
		z.LoadBalancers = map[zone.Name]zone.LoadBalancer{name("blog.example.com"): {PHP: &zone.PHP{Root: "/srv/blog"}}}
		for i, directory := range directories {
			z.LoadBalancers[name(string(rune('a'+i))+".example.com")] = zone.LoadBalancer{Files: &zone.Files{Directory: directory}}
		}
		return z
	}
	if found := newPublicRoots(withSites("/srv/blog"), withSites("/srv/blog", "/srv/docs")); found != nil {
		t.Errorf("an old warning is a doubt: %+v", found)
	}
	found := newPublicRoots(withSites("/srv/blog"), withSites("/srv/blog", "/srv"))
	if len(found) != 1 || !strings.Contains(found[0].Message, "b.example.com/") {
		t.Errorf("got %+v, want a doubt about b.example.com", found)
	}
}

package sitecmd

import (
	"fmt"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestDirectoriesOfASite(t *testing.T) {
	got := directoriesOf(client.SiteConfig{Files: "/www", Paths: map[string]client.SitePath{
		"/api":      {Origins: []string{"http://app"}, Strip: true},
		"/api/docs": {Files: "/app", Fallback: "origin"},
		"/api/img":  {Files: "/app"},
		"/media":    {Files: "/uploads", Strip: true},
		"/open":     {Public: true},
	}})
	const want = "[{ /www [/api /api/docs /api/img /media]} {/api/docs /app/docs []} {/api/img /app/api/img []} {/media /uploads []}]"
	if fmt.Sprint(got) != want {
		t.Errorf("got %v", got)
	}
}

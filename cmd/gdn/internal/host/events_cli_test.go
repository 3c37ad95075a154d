package host_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/cli"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/rig"
)

func TestEventsCommand(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		f.edit("1", rig.Refused)
		f.blockPaths(f.API, rig.Zone, "/admin")
		f.Publish()
		prints := func(command string, texts ...string) {
			t.Helper()
			out, errs := f.gdn(exitGood, strings.Fields(command)...)
			for _, text := range texts {
				if !strings.Contains(out+errs, text) {
					t.Errorf("gdn %s does not print %q:\n%s%s", command, text, out, errs)
				}
			}
		}
		prints("events example.com", "No events of example.com")
		ids := []string{f.requestID("http://www.example.com/admin?token=1"), f.requestID("http://www.example.com/")}
		time.Sleep(3 * time.Second)
		prints("events example.com --id "+ids[0], "blocked  403", "GET www.example.com/admin  rule custom/2 (deny /admin)")
		prints("events example.com --kind failed", ids[1], "origin default/a: The site's server could not be reached")
		prints("events example.com --rule custom/2 --json", `"id": "`+ids[0], `"number": 2`)
		prints("events example.com --limit 1", "raise --limit")
		prints("events example.com --host other.example.com", "No events")
		f.rejects([]string{"events", rig.Zone, "--id", "123"}, "32 hexadecimal digits")
		f.rejects([]string{"events", rig.Zone, "--rule", "custom/9"}, "such as custom/1")

		ctx, stop := context.WithCancel(t.Context())
		var out strings.Builder
		exit := make(chan int)
		go func() {
			exit <- cli.Run(ctx, []string{"events", rig.Zone, "--follow", "--json", "--limit", "1"}, cli.Env{
				Stdout: &out, Stderr: t.Output(), Transport: f.HTTP.Transport, Environ: []string{"GUARDYN_API_URL=" + f.URL, "GUARDYN_TOKEN=" + f.Token},
			})
		}()
		time.Sleep(2 * time.Second)
		ids = append(ids, f.requestID("http://www.example.com/admin"))
		time.Sleep(10 * time.Second)
		prints("rules list example.com", "2 rules: matches in the last hour: 2 for rule 2")
		f.Disconnect("edge-1")
		ids = append(ids, f.requestID("http://www.example.com/admin"))
		time.Sleep(20 * time.Second)
		f.Reconnect("edge-1")
		time.Sleep(time.Minute)
		stop()
		if code := <-exit; code != exitGood || strings.Count(out.String(), "\n") != 3 || !strings.Contains(out.String(), ids[2]) || !strings.Contains(out.String(), ids[3]) {
			t.Errorf("exit code %d; want an earlier event and then %v, got:\n%s", code, ids[2:], &out)
		}

		f.blockPaths(f.API, rig.Zone, "/other")
		f.gdn(exitGood, "settings", "set", rig.Zone, "no_events=on")
		prints("events example.com --id "+ids[0], "has since been changed or deleted", "opted out")
	})
}

package edgehost

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestProblemLogIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := problemLog{logger: slog.New(slog.NewTextHandler(&out, nil)), view: func() *edge.View { return nil }}
		report := func(zones, each int) *problem.Report {
			r := &problem.Report{At: time.Now()}
			for i := range zones * each {
				r.Add(strconv.Itoa(i%zones), problem.Problem{Object: problem.Object{Kind: problem.Alias, Name: strconv.Itoa(i)}})
			}
			return r
		}
		want := func(step string, lines int) {
			t.Helper()
			if got := strings.Count(out.String(), "\n"); got != lines {
				t.Errorf("%s: %d lines, want %d", step, got, lines)
			}
			out.Reset()
			time.Sleep(time.Minute)
		}
		first := report(1, 50)
		log.compare(first, nil)
		want("one zone", maxZoneLines)
		second := report(1, 50)
		log.compare(second, first)
		want("no change", 0)
		if since := second.Zones["0"].Problems[0].Since; !since.Equal(first.At) {
			t.Errorf("the problem began at %s, want %s", since, first.At)
		}
		log.compare(report(400, 1), nil)
		want("many zones", maxProblemLines)

		log.owners = new(fair.Owners)
		for i := range 401 {
			log.owners.Set(zone.ID(strconv.Itoa(i)), strconv.Itoa(i/400))
		}
		log.compare(report(401, 1), nil)
		want("a workspace with many zones, and another", maxProblemLines*3/4+1)
	})
}

package console_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

func TestEventsLeadToTheirRules(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		s.block(`http.path == "/flood"`, `http.path == "/admin"`)
		s.setOrigin(rig.Refused)
		s.Publish()
		s.get(example+"/events").want(200, "No events", `hx-trigger="every 2s"`)
		id := func(path string) string {
			resp, _, err := s.Nodes[0].Request("http://www.example.com" + path)
			check(err)
			return resp.Header.Get("X-Guardyn-Request-Id")
		}
		s.crowd(events.Burst, "GET", "/flood")
		sampledOut, blocked, failed := id("/flood"), id("/admin"), id("/cart")
		time.Sleep(20 * time.Second)
		synctest.Wait()

		s.get(example+"/events?q="+blocked).want(200, "Blocked 403", "GET www.example.com/admin", "rules/edit?n=2&amp;phase=custom", "!/flood")
		s.get(example+"/events?q="+sampledOut).want(200, "details are not stored", "rules/edit?n=1&amp;phase=custom", "Sampled out in the last hour: 1")
		s.get(example+"/events?kind=failed&paused=on").want(200, failed, "Origin default/a", "could not be reached", "!"+blocked, "!every 2s")
		s.get(example+"/events?rule=custom/2&host=www.example.com").want(200, blocked, "!"+failed)
		s.get(example+"/events?q="+strings.Repeat("0", 32)).want(200, "No event has this ID")
		s.get(example+"/events?q=<b>").want(200, "32 hexadecimal digits", "!<b>")
		s.get(example+"/rules").want(200, ">31 matches<", ">1 match<", "events?rule=custom%2F2")
		s.get(example+"/traffic").want(200, "events?host=www.example.com", `"4xx">32<`, "502 Bad Gateway")

		s.block(`http.path == "/admin"`)
		s.get(example+"/events").want(200, "rules/edit?n=1&amp;phase=custom", "has since been changed or deleted")
	})
}

func TestTrafficShowsTopPathsAndBytes(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		s.crowd(3, "GET", "/blog/first")
		s.crowd(2, "GET", "/<b>/second")
		time.Sleep(20 * time.Second)
		synctest.Wait()
		s.get(example+"/traffic").want(200, "Top paths", "www.example.com/blog<", "Data sent", "!/first", "!<b>")
		s.get(example+"/traffic?period=week").want(200, "!Top paths", "!Data sent")
	})
}

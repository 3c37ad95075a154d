//go:build dist && linux

package host

import (
	"fmt"
	"strings"
	"testing"
)

const (
	site  = "https://www.example.com"
	visit = "ip netns exec visitor curl -sS --max-time 120 "
)

// downtime says whether requests may fail during a step.
type downtime bool

const (
	seamless    downtime = false
	interrupted downtime = true
)

// step runs do as a subtest, and then checks what visitors got and get.
func (g *guest) step(name string, mayFail downtime, do func()) {
	g.subtest(name, func() {
		defer g.logFailure()
		do()
		g.checkPages()
		g.checkTraffic(mayFail)
	})
}

// subtest ends the whole test after a fatal failure, because later steps build on this one.
func (g *guest) subtest(name string, do func()) {
	parent, aborted := g.t, false
	parent.Run(name, func(t *testing.T) {
		g.t, aborted = t, true
		do()
		aborted = false
	})
	g.t = parent
	if aborted {
		parent.FailNow()
	}
}

func (g *guest) logFailure() {
	if g.t.Failed() {
		g.try("ss -ltn; journalctl -n 40 -u guardyn-standalone -u docker; [ ! -e compose.yaml ] || docker compose logs --tail 40")
	}
}

func (g *guest) checkPages() {
	for url, status := range g.pages {
		g.run(visit+"-w 'status %{http_code}' -o /dev/null "+url, fmt.Sprint("status ", status))
	}
	// Refusing everyone is no success.
	g.run(visit+"-f -u admin:secret "+site+"/admin/", "page")
}

func (g *guest) startTraffic() {
	g.hasTraffic = true
	g.run("systemd-run ip netns exec visitor python3 /mnt/traffic.py")
}

// checkTraffic checks the requests since its last call.
func (g *guest) checkTraffic(mayFail downtime) {
	// Requests are sequential, so this also waits for one that began during the downtime.
	g.await(`tail -n 1 /run/visits | grep -E ' (200|401)$'`)
	g.checkVisits(g.run("mv /run/visits /run/checked; sort /run/checked | uniq -c"), mayFail)
}

// checkVisits takes lines with a count, a path and a result.
func (g *guest) checkVisits(counts string, mayFail downtime) {
	for line := range strings.Lines(counts) {
		count, result, _ := strings.Cut(strings.TrimSpace(line), " ")
		isRight := result == "/ 200" || result == "/admin/ 401"
		if result == "/admin/ 200" || (!isRight && mayFail == seamless) {
			g.t.Errorf("%s requests of a stranger ended with %s", count, result)
		}
	}
}

// secondSite has an origin that the manual's settings do not allow.
const secondSite = "gdn site add app.example.com --origin 10.0.0.9:3000 --now"

// awaitSecondSite waits for its certificate, and adds it to the pages of every later step.
func (g *guest) awaitSecondSite() {
	g.await(visit + "https://app.example.com/")
	g.pages["https://app.example.com/"] = 200
}

package loop

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// pathOf builds a route from "MACHINE CLIENT FROM TO". Bridges differ only in their machine and in
// the client ID of session hub.
func pathOf(t *testing.T, spec string) Path {
	t.Helper()
	f := strings.Fields(spec)
	d, err := document.Parse(fmt.Appendf(nil, `sessions:
  - {id: site, kind: mqtt, url: "mqtt://mosquitto"}
  - {id: site2, kind: mqtt, url: "mqtt://mosquitto"}
  - {id: local, kind: mqtt, url: "mqtt://localhost"}
  - {id: hub, kind: mqtt, url: "mqtt://hub", client_id: %s}
  - {id: one, kind: mqtt, url: "ws://gate/one"}
  - {id: two, kind: mqtt, url: "ws://gate/two"}
  - {id: post, kind: http, url: "http://peer/in/"}
routes: [{id: r, from: {session: %s, topic: "#"}, to: {session: %s, topic: "{topic}"}}]`, f[1], f[2], f[3]))
	if err != nil {
		t.Fatal(err)
	}
	b := New("bridge", "")
	b.machine = f[0]
	b.Add(d)
	return b.Path(d, d.Routes[0])
}

var (
	message = &session.Message{Topic: "x"}
	same    = FingerprintOf("x", nil)
)

func TestCheck(t *testing.T) {
	for journey, want := range map[string]Verdict{
		"m c site hub, m c hub site":               Echo,
		"m c site hub, m c hub site2":              Echo,
		"m c site hub, n c hub site":               Echo, // another member
		"m c site hub, m c hub one, m c one site":  Echo,
		"m c site hub, m d hub site, m c site hub": Returned,
		"m c site hub, m d hub site":               Forward,
		"m c site hub, m d site hub":               Forward,
		"m c local hub, n c hub local":             Forward,
		"m c one hub, m c hub two":                 Forward,
		"m c site hub, m c hub one":                Forward,
	} {
		var marks []session.Property
		var got Verdict
		for spec := range strings.SplitSeq(journey, ",") {
			p := pathOf(t, spec)
			got = p.Check(marks, same)
			marks = append(marks, p.Mark(same, message))
		}
		if got != want {
			t.Errorf("%s: the verdict is %d, want %d", journey, got, want)
		}
	}
}

func TestLoopThroughAnEarlierReleaseEnds(t *testing.T) {
	p := pathOf(t, "m c site hub")
	fingerprints := "~" + string(same[:]) + string(same[:])
	for _, theirs := range []string{"b/r@78986fad73bd", "b/r@0123456789ab:@78986fad73bd", "b/r@0123456789ab" + fingerprints + ":@78986fad73bd", "", "~"} {
		mark := session.Property{Name: "Gdn-Origin", Value: theirs}
		if got := p.Check([]session.Property{mark}, same); got != Forward {
			t.Errorf("after %q, the verdict is %d", theirs, got)
		}
		if got := p.Check([]session.Property{p.Mark(same, message), mark}, same); got != Returned {
			t.Errorf("returned by %q, the verdict is %d", theirs, got)
		}
	}
}

func TestLoopThroughAWebhookPathEnds(t *testing.T) {
	there, back := pathOf(t, "m c site post"), pathOf(t, "m d hub site")
	marks := []session.Property{there.Mark(same, message), back.Mark(FingerprintOf("in/x", nil), message)}
	if got := there.Check(marks, same); got != Returned {
		t.Errorf("the verdict is %d", got)
	}
}

func TestDeadLetterIsForwardedUnlessARouteReturnsIt(t *testing.T) {
	p, other := pathOf(t, "m c site hub"), pathOf(t, "m d hub site")
	marks := []session.Property{p.MarkDeadLetter(same, message)}
	if got := p.Check(marks, same); got != Forward {
		t.Errorf("sent again, the verdict is %d", got)
	}
	if got := p.Check(append(marks, other.Mark(same, message)), same); got != Returned {
		t.Errorf("returned, the verdict is %d", got)
	}
}

func TestOnlyTheFirstRouteOverTheLimitStoresADeadLetter(t *testing.T) {
	p := pathOf(t, "m c site hub")
	for hops, want := range map[int]Verdict{MaxHops: Forward, MaxHops + 1: AtLimit, MaxHops + 2: BeyondLimit} {
		marks := make([]session.Property, hops)
		for i := range marks {
			marks[i] = p.Mark(same, message)
		}
		if got := p.Check(marks, FingerprintOf("reply", nil)); got != want {
			t.Errorf("after %d hops, the verdict is %d, want %d", hops, got, want)
		}
	}
}

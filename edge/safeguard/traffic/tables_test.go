package traffic

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/edge/safeguard/outcomes"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

const tableHost = "www.z0.example"

// tableNode is a node with one site, whose clock the test advances.
type tableNode struct {
	*Recorder
	t    *testing.T
	live *edge.View
	time time.Time
}

func newTableNode(t *testing.T) *tableNode {
	n := &tableNode{t: t, live: viewOf(t, nil, 1, 1, nil), time: time.Unix(1e9, 0)}
	n.Recorder = NewRecorder(func() time.Time { return n.time })
	SetRandom(n.Recorder, rand.NewPCG(1, 2))
	return n
}

func (n *tableNode) request(client int, path string, status int) {
	r := &Request{Method: "GET", Host: tableHost, Path: path, Peer: netip.AddrFrom4([4]byte{10, 0, byte(client >> 8), byte(client)})}
	n.serve(n.live, n.live.Host(tableHost), r, status, n.time)
}

// shop sends one request a second. Every seventh is for the orders, and gets the status.
func (n *tableNode) shop(seconds, status int) {
	for i := range seconds {
		n.time = n.time.Add(time.Second)
		if i%7 == 0 {
			n.request(i%5, "/v1/orders", status)
		} else {
			n.request(i%5, "/v1/items", http.StatusOK)
		}
	}
}

func (n *tableNode) change(edit func(*zone.Zone)) {
	next := viewOf(n.t, n.live, n.live.Generation()+1, 1, edit)
	n.Swapping(n.live, next)
	n.live = next
}

func (n *tableNode) restart() {
	stored := EncodeLists(n.Recorder)
	n.Recorder, n.live = NewRecorder(n.now), viewOf(n.t, nil, n.live.Generation(), 1, nil)
	SetRandom(n.Recorder, rand.NewPCG(1, 2))
	if err := RestoreLists(n.Recorder, n.live, stored); err != nil {
		n.t.Fatal(err)
	}
}

func (n *tableNode) want(when string, problems, regressions int) {
	n.t.Helper()
	var report problem.Report
	CollectRegressions(n.Recorder, &report)
	if got := report.Zones[string(n.live.Host(tableHost).Config.ID)]; len(got.Problems) != problems || len(got.Regressions) != regressions {
		n.t.Fatalf("%s: got %+v, want %d problems and %d regressions", when, got, problems, regressions)
	}
}

func requireHTTPS(z *zone.Zone) { z.Settings.AlwaysHTTPS = true }

func TestBrokenPageIsAProblemUntilItWorks(t *testing.T) {
	n := newTableNode(t)
	n.shop(70, http.StatusOK)
	n.shop(80, http.StatusInternalServerError)
	n.want("while it fails", 1, 0)
	for i := range 200 {
		n.request(i, "/v1/items", http.StatusOK)
	}
	n.want("while only another page is requested", 1, 0)
	n.restart()
	n.time = n.time.Add(time.Hour)
	n.want("after a restart", 1, 0)
	n.shop(150, http.StatusOK)
	n.want("after the repair", 0, 0)
}

func TestWarningOutlastsARestartButNotItsHost(t *testing.T) {
	n := newTableNode(t)
	n.shop(70, http.StatusOK)
	n.change(requireHTTPS)
	n.shop(70, http.StatusBadRequest)
	n.want("after the change", 0, 1)
	n.restart()
	n.shop(300, http.StatusBadRequest)
	n.want("after a restart", 0, 1)
	n.change(func(z *zone.Zone) { z.Records = nil })
	n.want("without the host", 0, 0)
}

// One visitor in 200 gets a 500. Scanners come every hour, and the origin restarts every day.
func TestNoRaceHealthyWeekRaisesNoProblem(t *testing.T) {
	n, random := newTableNode(t), rand.New(rand.NewPCG(3, 4))
	pages, scans := strings.Fields("/ /v1/items /v1/orders /blog/7"), strings.Fields("/.env /v1/debug /blog/shell.php /v1/items/'")
	const perHour = 360
	for i := range 7 * 24 * perHour {
		n.time = n.time.Add(time.Hour / perHour)
		status, visitors := http.StatusOK, 1
		if random.IntN(200) == 0 {
			status = http.StatusInternalServerError
		}
		if i%(24*perHour) == perHour/2 {
			status, visitors = http.StatusServiceUnavailable, 20
		}
		for range visitors {
			n.request(random.IntN(500), pages[random.IntN(len(pages))], status)
		}
		for scan := 0; i%perHour < 6 && scan < 10; scan++ {
			n.request(1000+random.IntN(50), scans[random.IntN(len(scans))], []int{404, 403, 500}[random.IntN(3)])
		}
		n.sweep(i%15 == 0)
		n.want("in a healthy week", 0, 0)
	}
}

func TestTablesAreBounded(t *testing.T) {
	n := newTableNode(t)
	n.shop(10, http.StatusOK)
	for i := range 2 * outcomes.MaxRows {
		n.request(1, fmt.Sprintf("/%c%c", 'a'+i/26, 'a'+i%26), http.StatusOK)
	}
	s := n.existing(n.live.Host(tableHost))
	if rows := s.rows(); len(rows) != outcomes.MaxRows || rows.Find(outcomes.Kind{Host: tableHost, Group: "GET /v1"}) == nil {
		t.Errorf("got %d rows, which must include the visitors' kind", len(rows))
	}
	n.change(requireHTTPS)
	n.time = n.time.Add(learned.MaxAge + time.Hour)
	n.sweep(true)
	if n.rows.Load() != 0 || s.followUp.Load() != nil {
		t.Errorf("after a week, %d rows remain", n.rows.Load())
	}

	for used, problems := range map[int64]int{idleRows: 1, maxRows: 0} {
		n = newTableNode(t)
		n.rows.Store(used)
		n.shop(70, http.StatusOK)
		if n.rows.Load() != used {
			t.Errorf("a zone that works has added to %d rows", used)
		}
		n.shop(80, http.StatusInternalServerError)
		n.want(fmt.Sprint("with ", used, " rows"), problems, 0)
	}
}

func TestStoredTableIsPrivate(t *testing.T) {
	n := newTableNode(t)
	n.shop(10, http.StatusOK)
	n.request(1, "/ann", http.StatusOK)
	n.request(2, "/ann", http.StatusOK)
	if stored := string(EncodeLists(n.Recorder)); strings.Contains(stored, "/ann") || !strings.Contains(stored, `"GET /v1"`) {
		t.Errorf("the node stores:\n%s", stored)
	}
	n.change(func(z *zone.Zone) { z.Settings.NoReplay, z.Settings.AlwaysHTTPS = true, true })
	n.shop(70, http.StatusInternalServerError)
	n.want("with no_replay", 0, 1)
	if stored := EncodeLists(n.Recorder); len(stored) > 0 {
		t.Errorf("with no_replay, the node stores:\n%s", stored)
	}
}

func TestStrayErrorsOfAHostNeedMoreFailuresForAWarning(t *testing.T) {
	n := newTableNode(t)
	n.request(1, "/other", http.StatusInternalServerError)
	n.shop(70, http.StatusOK)
	n.change(requireHTTPS)
	n.shop(40, http.StatusInternalServerError)
	n.want("after six failures", 0, 0)
	n.shop(40, http.StatusInternalServerError)
	n.want("after twelve", 0, 1)
}

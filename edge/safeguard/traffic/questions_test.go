package traffic

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/zone"
)

// viewWithHosts gives each of some zones a wildcard and a number of hosts.
func viewWithHosts(t testing.TB, hosts ...int) *edge.View {
	next := 0
	return viewOf(t, nil, 1, len(hosts), func(z *zone.Zone) {
		addHost(z, "*.any")
		for i := range hosts[next] {
			addHost(z, fmt.Sprint("h", i))
		}
		next++
	})
}

func (s *agedSite) zone(i int) *edge.Zone { return s.view.Host(fmt.Sprintf("z%d.example", i)) }

func questionFor(z *edge.Zone, label string) (node int, wire []byte) {
	wire, _ = rrset.AppendWire(nil, label+"."+z.Config.Name.String())
	m := z.Records.Match(wire[:len(wire)-len(z.Apex())])
	if m.Kind == rrset.NXDomain {
		return -1, wire
	}
	return m.Node, wire
}

// ask queries the addresses of n numbered names.
func (s *agedSite) ask(z *edge.Zone, format string, n int) {
	for i := range n {
		node, wire := questionFor(z, fmt.Sprintf(format, i))
		s.Query(z, node, wire, dns.TypeA)
		s.Query(z, node, wire, dns.TypeAAAA)
	}
}

func TestEveryNameInUseIsLearned(t *testing.T) {
	const hosts, smallZones = 1500, 30
	s := newAgedSite(t, 1)
	s.view = viewWithHosts(t, append([]int{hosts}, make([]int, smallZones)...)...)
	for i := range smallZones {
		s.ask(s.zone(i+1), "r%d.any", 1)
	}
	s.after(0)
	z := s.zone(0)
	// The entries must outlast a week of use.
	for day := range 10 {
		s.ask(z, "h%d", hosts)
		s.ask(z, fmt.Sprintf("r%%d-%d.any", day), 2000)
		s.ask(z, "missing%d", 2000)
		s.after(24 * time.Hour)
		if got, want := len(Learned(s.Recorder, z)), min(day, 1)*2*hosts; got != want || DroppedQuestions(s.Recorder, z) {
			t.Fatalf("day %d: got %d questions, want %d and none dropped", day, got, want)
		}
	}
}

func TestLargeZonesLeaveAnotherTenantItsShare(t *testing.T) {
	sizes := []int{1500, 5000, 5000, 5000}
	start := func() *agedSite {
		s, managed := newAgedSite(t, 1), new(edge.Managed)
		view, err := edge.Compile(nil, viewWithHosts(t, sizes...).Snapshot(), 1, edge.Options{Managed: managed})
		if err != nil {
			t.Fatal(err)
		}
		s.view = view
		for i := range sizes {
			managed.Owners().Set(s.zone(i).Config.ID, fmt.Sprint(i == 0))
		}
		return s
	}
	s := start()
	for range 3 {
		for i := len(sizes) - 1; i >= 0; i-- {
			s.ask(s.zone(i), "h%d", sizes[i])
		}
		s.after(time.Hour)
	}
	restarted := start()
	if err := RestoreLists(restarted.Recorder, restarted.view, EncodeLists(s.Recorder)); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*agedSite{s, restarted} {
		if got := len(Learned(s.Recorder, s.zone(0))); got != 2*sizes[0] || DroppedQuestions(s.Recorder, s.zone(0)) {
			t.Errorf("the other tenant has %d questions, or has lost some", got)
		}
		if used := s.listBytes.Used(); used > MaxLearnedMemory || !DroppedQuestions(s.Recorder, s.zone(1)) {
			t.Errorf("the lists use %d bytes, or a full one does not say so", used)
		}
	}
}

// BenchmarkLargeZone records 50,000 queries per simulated second for 1,500 hosts.
func BenchmarkLargeZone(b *testing.B) {
	const hosts, perSweep = 1500, 50_000 * int(sweepInterval/time.Second)
	r, z := NewRecorder(time.Now), viewWithHosts(b, hosts).Host(agedHost)
	nodes, names := make([]int, hosts), make([][]byte, hosts)
	for i := range hosts {
		nodes[i], names[i] = questionFor(z, fmt.Sprint("h", i))
	}
	began := cpuTime(b)
	for i := 0; b.Loop(); i++ {
		RecordQuery(r, netip.Addr{}, z, nodes[i%hosts], names[i%hosts], dns.TypeA)
		if i%perSweep == 0 {
			r.sweep(i%(perSweep*sweepsPerDecay) == 0)
		}
	}
	b.ReportMetric((cpuTime(b)-began)/float64(b.N), "cpu-ns/op")
}

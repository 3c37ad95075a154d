//go:build integration

package compat

import (
	"flag"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

const (
	updateClients = 50
	// updatedNames is the number of hosts whose address keeps changing.
	updatedNames = 1000
)

// BenchmarkUpdateRate counts the updates a second that 50 clients get from one zone. Every server
// writes an update to disk before it responds.
func BenchmarkUpdateRate(b *testing.B) {
	f := newUpdateFleet(b, current(b), 1, 3)
	b.Run("bind", func(b *testing.B) { sendUpdates(b, startBIND(b, f.keys, 3)) })
	b.Run("knot", func(b *testing.B) { sendUpdates(b, startKnot(b, f.keys)) })
	b.Run("released", func(b *testing.B) { sendUpdates(b, newUpdateFleet(b, lastRelease.binary(b), 1, 3).primary) })
	b.Run("one_node", func(b *testing.B) { sendUpdates(b, f.primary) })
	b.Run("three_nodes", func(b *testing.B) { sendUpdates(b, newUpdateFleet(b, current(b), 3, 3).primary) })
}

// sendUpdates sends b.N updates, and reads each one back.
func sendUpdates(b *testing.B, server primary) {
	var sent atomic.Int64
	var clients sync.WaitGroup
	b.ResetTimer()
	for i := range updateClients {
		clients.Go(func() {
			for host := i; ; host = (host + updateClients) % updatedNames {
				n := sent.Add(1)
				if n > int64(b.N) {
					return
				}
				rr := hostRecord(host, int(n))
				m := new(dns.Msg).SetUpdate("example.com.")
				m.RemoveRRset([]dns.RR{rr})
				m.Insert([]dns.RR{rr})
				err := server.send(m, server.keys[i%updateKeys])
				if err == nil {
					err = server.serves(rr)
				}
				if err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "updates/s")
}

var leases = flag.Int("leases", 120, "number of leases in BenchmarkLeaseCPU, one a second")

// BenchmarkLeaseCPU compares the CPU time of one DHCP lease in a control plane and one node with that of
// the last release and of BIND. The three take turns within each second, so that a change in the machine's
// speed affects them alike. The window lasts until versions have all leases. What each server uses when
// idle is measured afterwards, and subtracted. It ignores b.N.
func BenchmarkLeaseCPU(b *testing.B) {
	for _, records := range []int{200, 8000} {
		b.Run(fmt.Sprint("records=", records), func(b *testing.B) {
			f := newUpdateFleet(b, current(b), 1, records)
			released := newUpdateFleet(b, lastRelease.binary(b), 1, records)
			names := []string{"current", "released", "bind"}
			servers := []primary{f.primary, released.primary, startBIND(b, f.keys, records)}
			wait.Sleep(b.Context(), 5*time.Second) // for the work that follows the setup

			busy, busySeconds := cpuDuring(b, servers, func() {
				turns := time.Tick(time.Second / time.Duration(len(servers)))
				for host := range *leases {
					for _, server := range servers {
						<-turns
						check(b, server.lease(host))
					}
				}
				released.awaitVersions()
				f.awaitVersions()
				wait.Sleep(b.Context(), 5*time.Second) // nodes load the version, and its entries leave the log
			})
			idle, idleSeconds := cpuDuring(b, servers, func() { wait.Sleep(b.Context(), time.Duration(*leases)*time.Second/4) })

			perLease := make([]float64, len(servers))
			for i, server := range servers {
				check(b, server.servesLeases(*leases))
				idleRate := idle[i] / idleSeconds
				perLease[i] = (busy[i] - idleRate*busySeconds) / float64(*leases)
				b.ReportMetric(perLease[i], names[i]+"-ms")
				b.ReportMetric(idleRate, names[i]+"-idle-ms/s")
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(busySeconds, "window-s")
			b.ReportMetric(perLease[0]/perLease[1], "current/released")
		})
	}
}

// cpuDuring returns the milliseconds of CPU time that each server uses while work runs, and how long it runs.
func cpuDuring(b *testing.B, servers []primary, work func()) (ms []float64, seconds float64) {
	ms = make([]float64, len(servers))
	add := func(sign float64) {
		for i, server := range servers {
			for _, pid := range server.pids {
				ms[i] += sign * cpuOf(b, pid)
			}
		}
	}
	add(-1)
	began := time.Now()
	work()
	add(1)
	return ms, time.Since(began).Seconds()
}

// awaitVersions waits until no update is open. It polls rarely, because its requests are measured too.
func (f *updateFleet) awaitVersions() {
	header := http.Header{"Authorization": {"Bearer " + f.getenv("GUARDYN_TOKEN")}}
	for began := time.Now(); time.Since(began) < testwait.Timeout; wait.Sleep(f.t.Context(), 5*time.Second) {
		page, err := request(http.MethodGet, f.getenv("GUARDYN_API_URL")+"/v1/changes?open=true&limit=1", "", header)
		check(f.t, err)
		if len(decode[struct{ Items []object }](f.t, page).Items) == 0 {
			return
		}
	}
	f.t.Fatal("some updates are in no version")
}

// startPeer runs another name server in dir, with a zone of that many records.
func (p primary) startPeer(b *testing.B, dir string, records int, program string, args ...string) primary {
	writeFile(b, dir, "example.com.zone", zoneOfSize(records))
	path, err := exec.LookPath(program)
	if err != nil {
		path = filepath.Join("/usr/sbin", program)
	}
	process := testproc.Start(b, program, testproc.Command(path, nil, args...))
	p.pids = []int{process.Cmd.Process.Pid}
	node{dns: p.addr}.expectDNS(b, "ns.example.com", dns.TypeA, "127.0.0.1")
	return p
}

func startBIND(b *testing.B, keys []tsigKey, records int) primary {
	addr, dir := freeAddr(b), b.TempDir()
	host, port, _ := net.SplitHostPort(addr)
	var defined, allowed string
	for _, k := range keys {
		defined += fmt.Sprintf("key %s { algorithm hmac-sha256; secret %q; };\n", k.Name, k.Secret)
		allowed += "key " + k.Name + "; "
	}
	writeFile(b, dir, "named.conf", defined+fmt.Sprintf(`options {
	directory %q; pid-file none; session-keyfile none;
	listen-on port %s { %s; }; listen-on-v6 { none; };
	recursion no; dnssec-validation no; notify no;
};
controls { };
logging { category default { null; }; };
zone "example.com" { type primary; file "example.com.zone"; allow-update { %s}; };
`, dir, port, host, allowed))
	return primary{addr: addr, keys: keys}.startPeer(b, dir, records, "named", "-f", "-c", filepath.Join(dir, "named.conf"))
}

func startKnot(b *testing.B, keys []tsigKey) primary {
	addr, dir := freeAddr(b), b.TempDir()
	defined := "key:\n"
	var names []string
	for _, k := range keys {
		defined += fmt.Sprintf("  - id: %s\n    algorithm: hmac-sha256\n    secret: %s\n", k.Name, k.Secret)
		names = append(names, k.Name)
	}
	writeFile(b, dir, "knot.conf", defined+fmt.Sprintf(`server:
    rundir: %[1]q
    listen: %[2]s
database:
    storage: %[1]q
log:
  - target: stderr
    any: warning
acl:
  - id: update
    key: [%[3]s]
    action: update
zone:
  - domain: example.com
    storage: %[1]q
    zonefile-sync: -1
    acl: update
`, dir, strings.Replace(addr, ":", "@", 1), strings.Join(names, ", ")))
	return primary{addr: addr, keys: keys}.startPeer(b, dir, 3, "knotd", "-c", filepath.Join(dir, "knot.conf"))
}

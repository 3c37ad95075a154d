//go:build integration

package e2e_test

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
)

const (
	updateClients = 50
	// updateKeys share the load, because each key has a rate limit.
	updateKeys = 10
	// updatedNames is the number of hosts whose address keeps changing.
	updatedNames = 1000
)

// BenchmarkUpdateRate counts the updates a second that 50 clients get from one zone. Every server
// writes an update to disk before it responds.
func BenchmarkUpdateRate(b *testing.B) {
	keyed := func(b *testing.B, nodes int) (f *fleet, keys []client.TSIGKeyChange) {
		f = newUpdateFleetOf(b, nodes)
		for i := range updateKeys {
			keys = append(keys, f.addTSIGKey(fmt.Sprint("key", i), "--allow", "update"))
		}
		return f, keys
	}
	f, keys := keyed(b, 1)
	b.Run("bind", func(b *testing.B) { sendUpdates(b, startBINDPrimary(b, f, keys), keys) })
	b.Run("knot", func(b *testing.B) { sendUpdates(b, startKnotPrimary(b, f, keys), keys) })
	b.Run("one_node", func(b *testing.B) { sendUpdates(b, f.nodes[0].dns, keys) })
	b.Run("three_nodes", func(b *testing.B) {
		f, keys := keyed(b, 3)
		sendUpdates(b, f.nodes[0].dns, keys)
	})
}

// sendUpdates sends b.N updates, and reads each one back.
func sendUpdates(b *testing.B, server string, keys []client.TSIGKeyChange) {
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
				rr := must(dns.NewRR(fmt.Sprintf("host%d.example.com. 60 A 198.18.%d.%d", host, n/256%256, n%256)))
				err := replaceSet(server, keys[i%len(keys)], rr)
				if err == nil {
					err = servesOnly(server, rr)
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

// primaryDir returns a directory with the file of an empty zone.
func primaryDir(b *testing.B) string {
	dir := b.TempDir()
	writeFile(b, filepath.Join(dir, "example.com.zone"), "$TTL 60\n@ SOA ns admin 1 3600 600 86400 60\n@ NS ns\nns A 127.0.0.1\n")
	return dir
}

func startBINDPrimary(b *testing.B, f *fleet, keys []client.TSIGKeyChange) (addr string) {
	addr, dir := freeAddr(b), primaryDir(b)
	host, port, _ := net.SplitHostPort(addr)
	var defined, allowed string
	for _, k := range keys {
		defined += fmt.Sprintf("key %s { algorithm hmac-sha256; secret %q; };\n", k.Name, k.Secret)
		allowed += "key " + k.Name + "; "
	}
	conf := f.file("named.conf", defined+fmt.Sprintf(`options {
	directory %q; pid-file none; session-keyfile none;
	listen-on port %s { %s; }; listen-on-v6 { none; };
	recursion no; dnssec-validation no; notify no;
};
controls { };
logging { category default { null; }; };
zone "example.com" { type primary; file "example.com.zone"; allow-update { %s}; };
`, dir, port, host, allowed))
	startBinary(b, installed(b, "named", "bind9"), "BIND", nil, "-f", "-c", conf)
	f.await("BIND", func() error { return answersZone(addr, "example.com.") })
	return addr
}

func startKnotPrimary(b *testing.B, f *fleet, keys []client.TSIGKeyChange) (addr string) {
	addr, dir := freeAddr(b), primaryDir(b)
	defined := "key:\n"
	var names []string
	for _, k := range keys {
		defined += fmt.Sprintf("  - id: %s\n    algorithm: hmac-sha256\n    secret: %s\n", k.Name, k.Secret)
		names = append(names, k.Name)
	}
	conf := f.file("knot.conf", defined+fmt.Sprintf(`server:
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
`, dir, atPort(addr), strings.Join(names, ", ")))
	startBinary(b, installed(b, "knotd", "knot"), "Knot", nil, "-c", conf)
	f.await("Knot", func() error { return answersZone(addr, "example.com.") })
	return addr
}

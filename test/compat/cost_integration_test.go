//go:build integration

package compat

import (
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

var costZones = flag.Int("zones", 100_000, "number of zones in BenchmarkChangeCost, at least 30")

// BenchmarkChangeCost measures one changed record, with the released build and then the current
// one. Values are means, so that they include garbage collection. It ignores b.N.
func BenchmarkChangeCost(b *testing.B) {
	module := exampleModule(b)
	var released, small costs
	b.Run("released", func(b *testing.B) {
		released = newCostFleet(b, lastRelease.binary(b), *costZones).measure(module)
	})
	b.Run("1000-zones", func(b *testing.B) { small = newCostFleet(b, current(b), 1000).measure(module) })
	b.Run("current", func(b *testing.B) {
		got := newCostFleet(b, current(b), *costZones).measure(module)
		ratios := func(other costs, name string, units ...string) {
			for _, unit := range units {
				if other != nil { // unless -bench left it out
					b.ReportMetric(got[unit]/other[unit], strings.TrimSuffix(unit, "-ms")+"/"+name)
				}
			}
		}
		ratios(released, "released", "apply-cpu-ms", "tenant-apply-cpu-ms", "node-cpu-ms")
		ratios(small, "1000-zones", "tenant-status-cpu-ms", "tenant-status-median-ms")
	})
}

// exampleModule builds the Go example function, and returns its path.
func exampleModule(b *testing.B) string {
	module := filepath.Join(b.TempDir(), "hello.wasm")
	_, err := tool(moduleRoot, "env", "GOOS=wasip1", "GOARCH=wasm", "go", "build", "-ldflags=-s", "-o", module, "examples/functions/go/main.go")
	check(b, err)
	return module
}

// costs holds the results of one fleet by unit.
type costs map[string]float64

// costFleet is a control plane on PostgreSQL with one cohort node.
type costFleet struct {
	gdn
	b             *testing.B
	database      string
	control, node int          // process IDs
	candidate     atomic.Int64 // size of the last candidate response
	edits, rounds int
	edge          node
	stopControl   func()
	costs         costs
	backends      map[string]float64 // the last known CPU time of each PostgreSQL process, by ID
}

// seedZones creates zones of ten records with random addresses.
const seedZones = `
	SET session_replication_role = replica;
	INSERT INTO edge.zone (id, workspace_id, name, backwards, revision, records, created_at)
	SELECT gen_random_uuid() AS id, w.id, n, reverse(n), 1, 10, now()
	FROM edge.workspace w, generate_series(1, %d) i, concat('zone', i, '.example') n ORDER BY 1;
	INSERT INTO edge.record (zone_id, id, name, type, content, content_key, proxied)
	SELECT z.id, gen_random_uuid(), concat('host', i, '.', z.name), 1, host('11.0.0.0'::inet + (random() * 1e9)::int), md5(i::text), false
	FROM edge.zone z, generate_series(1, 10) i ORDER BY z.id`

func newCostFleet(b *testing.B, binary string, zones int) *costFleet {
	f := &costFleet{gdn: newGDN(b, binary), b: b, database: testpg.URL(b), costs: costs{}, backends: map[string]float64{}}
	f.gdn = f.with(f.bootstrap(f.database)...).with("GOGC=" + os.Getenv("GOGC")).at(freeAddr(b))
	// Without a resolver, nodes on loopback get no hourly delegation checks, which are no part of a change.
	f.gdn = f.with("GUARDYN_ALIAS_RESOLVERS=")
	f.limit, f.rounds = 10*time.Minute, min(max(4_000_000/zones, 4), 40)
	f.sql(fmt.Sprintf(seedZones, zones))
	f.pid = &f.control
	f.stopControl = f.serve(f.database)
	f.call("POST", "/v1/config/apply", `{"accept_disruption":true}`)

	target, err := url.Parse(f.getenv("GUARDYN_API_URL"))
	check(b, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = log.New(io.Discard, "", 0) // cancelled long polls
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.URL.Path == "/v1/node/candidate" {
			f.candidate.Store(r.ContentLength)
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	b.Cleanup(server.Close)
	writeFile(b, f.dir, "node.token", decode[object](b, f.run("node add node --cohort --json"))["token"].(string))
	f.pid = &f.node
	f.edge = f.with("GUARDYN_API_URL=" + server.URL).startNode("node")
	for range 2 {
		f.edit()
		f.run(applyDirect + " --timeout 10m")
	}
	f.sql("VACUUM ANALYZE")
	return f
}

// call sends an API request without a time limit. The first build of a million zones can exceed the CLI's.
func (g gdn) call(method, path, body string) {
	req, err := http.NewRequestWithContext(g.t.Context(), method, g.getenv("GUARDYN_API_URL")+path, strings.NewReader(body))
	check(g.t, err)
	req.Header = http.Header{"Authorization": {"Bearer " + g.getenv("GUARDYN_TOKEN")}, "Content-Type": {"application/json"}}
	resp, err := http.DefaultClient.Do(req)
	check(g.t, err)
	defer resp.Body.Close()
	if text, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		g.t.Fatalf("%s %s: %s: %.1000s %v", method, path, resp.Status, text, err)
	}
}

func (f *costFleet) sql(statement string) string {
	out, err := tool(f.dir, "psql", "-XAtc", statement, f.database)
	check(f.b, err)
	return out
}

func (f *costFleet) number(text string) float64 {
	n, err := strconv.ParseFloat(strings.Fields(text)[0], 64)
	check(f.b, err)
	return n
}

func (f *costFleet) cpu(pid int) float64 { return cpuOf(f.b, pid) }

// cpuOf returns the time that a process's threads have run, in milliseconds.
func cpuOf(b *testing.B, pid int) (ms float64) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
	check(b, err)
	for _, thread := range threads {
		var ns float64
		_, err := fmt.Sscan(readFile(b, thread, "schedstat"), &ns)
		check(b, err)
		ms += ns / 1e6
	}
	return ms
}

// procField returns a number from one of a process's files in /proc.
func (f *costFleet) procField(pid int, file, name string) float64 {
	_, value, _ := strings.Cut(readFile(f.b, "/proc", fmt.Sprint(pid, "/", file)), name+":")
	return f.number(value)
}

// nodeWrites returns the kB that the node writes during change, including its log and requests.
func (f *costFleet) nodeWrites(change func()) float64 {
	before := f.procField(f.node, "io", "wchar")
	change()
	return (f.procField(f.node, "io", "wchar") - before) / 1000
}

func (f *costFleet) report(unit string, value float64) {
	if f.costs[unit] = value; testing.Verbose() {
		f.b.Logf("%.4g %s", value, unit) // a large run takes many minutes
	}
	f.b.ReportMetric(value, unit)
}

// mean reports by how much read grows in one round.
func (f *costFleet) mean(unit string, rounds int, read func() float64, round func()) {
	before := read()
	for range rounds {
		round()
	}
	f.report(unit, (read()-before)/float64(rounds))
}

func (f *costFleet) controlCPU() float64 { return f.cpu(f.control) }

// databaseCPU returns the milliseconds that PostgreSQL has run for the control plane's connections.
func (f *costFleet) databaseCPU() (ms float64) {
	pids := f.sql(`SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend' AND application_name <> 'psql'`)
	for pid := range strings.FieldsSeq(pids) {
		// A connection can close at any time.
		if stat, err := os.ReadFile(filepath.Join("/proc", pid, "schedstat")); err == nil {
			f.backends[pid] = f.number(string(stat)) / 1e6
		}
	}
	for _, used := range f.backends {
		ms += used
	}
	return ms
}

// meanCPU reports the CPU time of one round in the control plane and in the database.
func (f *costFleet) meanCPU(name string, rounds int, round func()) {
	before := f.databaseCPU()
	f.mean(name+"-cpu-ms", rounds, f.controlCPU, round)
	f.report(name+"-database-ms", (f.databaseCPU()-before)/float64(rounds))
}

func (f *costFleet) databaseKB() float64 {
	return f.number(f.sql(`SELECT sum(pg_total_relation_size(relid)) FROM pg_stat_user_tables`)) / 1000
}

// edit adds a record to one of the zones that later get a function.
func (f *costFleet) edit() {
	f.edits++
	f.run(fmt.Sprintf("record add zone%d.example new%d A 192.0.2.1", f.edits%20+1, f.edits))
}

func (f *costFleet) editAnd(command string) func() { return func() { f.edit(); f.run(command) } }

func (f *costFleet) measure(module string) costs {
	f.b.ReportMetric(0, "ns/op")
	f.measureDirect()
	// Each round edits, because a repeated plan reuses the content hash.
	f.meanCPU("status", f.rounds/2, f.editAnd("status"))
	f.meanCPU("plan", f.rounds/2, f.editAnd("plan"))
	f.run(applyDirect)
	f.report("peak-MB", f.procField(f.control, "status", "VmHWM")*1024/1e6)
	f.report("node-peak-MB", f.procField(f.node, "status", "VmHWM")*1024/1e6)
	f.measureTenant()
	f.mean("trial-written-kB", f.rounds/4, func() float64 { return f.procField(f.node, "io", "wchar") / 1000 }, f.editAnd(applyTrial))
	f.report("candidate-bytes", float64(f.candidate.Load()))
	f.measureModules(module)
	f.measureStarts()
	return f.costs
}

func (f *costFleet) measureDirect() {
	node, size, read := f.cpu(f.node), f.databaseKB(), f.procField(f.node, "io", "rchar")
	pages := f.procField(f.node, "io", "write_bytes")
	var total, most float64
	f.meanCPU("apply", f.rounds, func() {
		written := f.nodeWrites(f.editAnd(applyDirect))
		total, most = total+written, max(most, written)
	})
	f.report("node-cpu-ms", (f.cpu(f.node)-node)/float64(f.rounds))
	f.report("node-read-kB", (f.procField(f.node, "io", "rchar")-read)/1000/float64(f.rounds))
	f.report("node-written-kB", total/float64(f.rounds))
	f.report("node-written-max-kB", most)
	// This counts whole pages and metadata. It is zero on a file system in memory.
	f.report("node-pages-kB", (f.procField(f.node, "io", "write_bytes")-pages)/1000/float64(f.rounds))
	f.report("node-resident-MB", f.procField(f.node, "status", "VmRSS")*1024/1e6)
	f.report("resident-MB", f.procField(f.control, "status", "VmRSS")*1024/1e6)
	f.report("growth-kB", (f.databaseKB()-size)/float64(f.rounds))
}

// measureTenant adds a second workspace with one zone. Each of its status requests follows an edit.
func (f *costFleet) measureTenant() {
	f.run("workspace create tenant")
	f.run("user create tenant@example.com")
	f.run("user grant tenant@example.com tenant admin")
	token := decode[object](f.b, f.run("token create t --json --workspace tenant --user tenant@example.com"))["token"].(string)
	tenant := f.with("GUARDYN_TOKEN=" + token)
	tenant.run("zone create tenant.example")
	edit := func() {
		f.edits++
		tenant.run(fmt.Sprintf("record add tenant.example new%d A 192.0.2.1", f.edits))
	}
	f.run(applyDirect)
	f.meanCPU("tenant-apply", f.rounds/2, func() { edit(); f.run(applyDirect) })

	var cpu float64
	times := make([]float64, 41)
	for i := range times {
		edit()
		before, began := f.controlCPU(), time.Now()
		tenant.call("GET", "/v1/config", "")
		times[i] = time.Since(began).Seconds() * 1000
		cpu += f.controlCPU() - before
	}
	slices.Sort(times)
	f.report("tenant-status-cpu-ms", cpu/float64(len(times)))
	f.report("tenant-status-median-ms", times[len(times)/2])
}

func (f *costFleet) measureModules(module string) {
	for i := range 20 {
		f.run(fmt.Sprintf("function add zone%d.example hello %s", i+1, module))
	}
	f.mean("adding-modules-kB", 1, f.databaseKB, func() { f.run(applyDirect) })
	f.mean("growth-with-modules-kB", min(f.rounds, 5), f.databaseKB, f.editAnd(applyDirect))
}

// measureStarts times the control plane until it has made its first plan, and the node until it
// serves its stored configuration.
func (f *costFleet) measureStarts() {
	timed := func(name string, pid *int, start func()) {
		began := time.Now()
		f.pid = pid
		start()
		f.report(name+"-start-s", time.Since(began).Seconds())
		f.report(name+"-start-cpu-s", f.cpu(*pid)/1000)
	}
	f.edge.stop()
	f.stopControl()
	timed("control", &f.control, func() {
		f.stopControl = f.serve(f.database)
		f.call("GET", "/v1/config/plan", "")
	})
	f.stopControl()
	timed("node", &f.node, func() { f.startNode("node").expectDNS(f.b, "new1.zone2.example", dns.TypeA, "192.0.2.1") })
}

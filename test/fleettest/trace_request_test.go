package fleettest_test

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	otlp "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// originAddress is where the tests of a single node run their origin.
const originAddress = "127.0.0.1:8000"

// publishTraced publishes www.example.com with a pool, and traces a share of its requests.
func (f fleet) publishTraced(share zone.Percent, pool zone.Pool, trustedProxies ...string) {
	f.t.Helper()
	f.edit("1", originAddress)
	if pool.Origins != nil {
		f.putPool(rig.Zone, "default", pool)
	}
	settings := zone.Settings{TraceSampling: &share, TrustedProxies: trustedProxies}
	_, _, err := f.API.PutSettings(f.t.Context(), rig.Zone, settings, client.WriteOptions{})
	f.Must(nil, err)
	f.Publish()
}

// wantStatus requests a path of www.example.com from the first node.
func (f fleet) wantStatus(want int, path string, headers ...string) {
	f.t.Helper()
	if resp, _, err := f.Nodes[0].Request("http://www.example.com"+path, headers...); err != nil || resp.StatusCode != want {
		f.t.Fatalf("got %v, %v, want status %d", resp, err, want)
	}
}

const callersTrace, callersSpan = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"

// The spans of a request have the right parents, and report what failed.
func TestRequestTraces(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, path string
		fields     []string
		trusted    bool
		share      zone.Percent
		origins    []zone.Origin
		status     int
		traced     bool
		parent     string   // of the server's span
		failed     []string // names of spans: SERVER or CLIENT
		clients    int
	}{
		{name: "begins here", share: 100_00, status: 200, traced: true, clients: 1},
		{name: "goes on", share: 100_00, fields: []string{"traceparent", "00-" + callersTrace + "-" + callersSpan + "-00", "tracestate", "a=1"}, status: 200, traced: true, parent: callersSpan, clients: 1},
		{name: "a stranger cannot decide", share: 0, fields: []string{"traceparent", "00-" + callersTrace + "-" + callersSpan + "-01"}, status: 200},
		{name: "a trusted proxy can", trusted: true, share: 0, fields: []string{"traceparent", "00-" + callersTrace + "-" + callersSpan + "-01"}, status: 200, traced: true, parent: callersSpan, clients: 1},
		{name: "and against", trusted: true, share: 100_00, fields: []string{"traceparent", "00-" + callersTrace + "-" + callersSpan + "-00"}, status: 200},
		{name: "malformed", share: 100_00, fields: []string{"traceparent", "00-" + callersTrace + "-0000000000000000-01", "tracestate", "a=1"}, status: 200, traced: true, clients: 1},
		{name: "a 503", path: "503", share: 100_00, status: 503, traced: true, failed: []string{"CLIENT", "SERVER"}, clients: 1},
		{name: "HTTP/2", share: 100_00, origins: []zone.Origin{{Name: "a", Address: originAddress, Scheme: zone.SchemeH2C}}, status: 200, traced: true, clients: 1},
		{name: "nobody there", share: 100_00, origins: []zone.Origin{{Name: "a", Address: rig.Refused}}, status: 502, traced: true, failed: []string{"CLIENT", "SERVER"}, clients: 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startFleet(t, 1, tracingTo(collectorURL))
				c := startCollector(f)
				told := make(chan string, 100) // traceparent and tracestate, as the origin got them
				f.Serve(originAddress, func(w http.ResponseWriter, r *http.Request) {
					told <- r.Header.Get("Traceparent") + " " + r.Header.Get("Tracestate")
					if r.URL.Path == "/503" {
						w.WriteHeader(http.StatusServiceUnavailable)
					}
				})
				var proxies []string
				if row.trusted {
					proxies = []string{"127.0.0.0/8"}
				}
				f.publishTraced(row.share, zone.Pool{Origins: row.origins}, proxies...)
				f.wantStatus(row.status, "/"+row.path, row.fields...)
				parent, state := "", ""
				if len(told) > 0 {
					parent, state, _ = strings.Cut(<-told, " ")
				}
				if !row.traced {
					f.Nodes[0].Stop()
					if len(c.all(0)) > 0 || parent != row.fields[1] {
						t.Errorf("traced %v, the origin was told %q", c.all(0), parent)
					}
					return
				}
				var server taken
				var clients []taken
				var failed []string
				var trace string
				for id, spans := range c.all(1) {
					trace = id
					for _, s := range spans {
						if s.Kind == otlp.Span_SPAN_KIND_SERVER {
							server = s
						} else {
							clients = append(clients, s)
						}
						if s.Status.GetCode() == otlp.Status_STATUS_CODE_ERROR {
							failed = append(failed, strings.TrimPrefix(s.Kind.String(), "SPAN_KIND_"))
						}
					}
				}
				if slices.Sort(failed); !slices.Equal(failed, row.failed) || server.Span == nil || len(clients) != row.clients || server.service != "guardyn-edge" {
					t.Fatalf("server %v, clients %v, failed %q", server.Span, clients, failed)
				}
				if got := hex.EncodeToString(server.ParentSpanId); got != row.parent || row.parent != "" && trace != callersTrace {
					t.Errorf("trace %s, parent %q", trace, got)
				}
				for _, s := range clients {
					if !bytes.Equal(s.ParentSpanId, server.SpanId) || s.StartTimeUnixNano < server.StartTimeUnixNano || s.EndTimeUnixNano > server.EndTimeUnixNano {
						t.Errorf("%v is not within %v", s.Span, server.Span)
					}
				}
				if want := fmt.Sprintf("00-%s-%x-01 a=1", trace, clients[len(clients)-1].SpanId); row.name == "goes on" && parent+" "+state != want {
					t.Errorf("the origin was told %s %s, want %s", parent, state, want)
				}
				if got := attribute(server.Attributes, "url.path"); got != "/"+row.path {
					t.Errorf("path %q", got)
				}
			})
		})
	}
}

func TestTracesOfARetryAndAWebSocket(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1, tracingTo(collectorURL))
		c := startCollector(f)
		f.Serve(originAddress, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Upgrade") == "" {
				return
			}
			conn, rw, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
			_, _ = rw.ReadByte()
		})
		f.edit("1", originAddress)
		balancer := zone.LoadBalancer{Pools: []string{"default"}}
		_, _, err := f.API.PutLoadBalancer(t.Context(), rig.Zone, "www.example.com", balancer, client.WriteOptions{})
		f.Must(nil, err)
		f.publishTraced(100_00, zone.Pool{
			Origins:          []zone.Origin{{Name: "a", Address: rig.Refused}, {Name: "b", Address: originAddress}},
			OutlierDetection: &zone.OutlierDetection{Enabled: new(false)},
		})
		for range 2 { // one of both begins with a
			f.wantStatus(200, "/")
		}
		tries := map[int]int{}
		for _, spans := range c.all(2) {
			tries[len(spans)-1]++
			failed := 0
			for _, s := range spans {
				if s.Status.GetCode() == otlp.Status_STATUS_CODE_ERROR {
					failed++
				}
			}
			if failed != len(spans)-2 {
				t.Errorf("%d of %v failed", failed, spans)
			}
		}
		if tries[1] != 1 || tries[2] != 1 {
			t.Errorf("tries %v", tries)
		}
		ws, err := f.Local.DialContext(t.Context(), "tcp", f.Nodes[0].HTTPAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer ws.Close()
		fmt.Fprint(ws, "GET /ws HTTP/1.1\r\nHost: www.example.com\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		if res, err := http.ReadResponse(bufio.NewReader(ws), nil); err != nil || res.StatusCode != 101 {
			t.Fatalf("%v, %v", res, err)
		}
		c.all(3) // while it is open
	})
}

// An unresponsive collector blocks no request, and the dropped spans are counted.
func TestRequestsOutliveTheCollector(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1, tracingTo(collectorURL))
		startSilentCollector(f)
		f.Serve(originAddress, func(http.ResponseWriter, *http.Request) {})
		f.publishTraced(100_00, zone.Pool{})
		start := time.Now()
		lost := regexp.MustCompile(`(?m)^guardyn_edge_trace_spans_lost_total\{reason="dropped"\} (\S+)$`)
		dropped := func() float64 {
			m := lost.FindStringSubmatch(f.Nodes[0].Admin("/metrics"))
			if m == nil {
				t.Fatal("nothing tells of lost spans")
			}
			n, err := strconv.ParseFloat(m[1], 64)
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		for asked := 0; dropped() == 0; asked += 100 {
			if asked > 4000 {
				t.Fatal("nothing is dropped")
			}
			for range 100 {
				f.wantStatus(200, "/")
			}
		}
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the requests waited for %s", waited)
		}
		f.Nodes[0].Stop()
	})
}

// The trace of a request is named in its record of the access log.
func TestTraceInTheAccessLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "access.log")
		f := startFleet(t, 1, tracingTo(collectorURL), rig.WithNodes(func(c *edgehost.EdgeConfig) { c.AccessLog = path }))
		c := startCollector(f)
		f.Serve(originAddress, func(http.ResponseWriter, *http.Request) {})
		f.publishTraced(100_00, zone.Pool{})
		f.wantStatus(200, "/")
		for id := range c.all(1) {
			f.Nodes[0].Stop()
			log, err := os.ReadFile(path)
			if err != nil || !strings.Contains(string(log), `"trace_id":"`+id+`"`) {
				t.Errorf("no %s in %s: %v", id, log, err)
			}
		}
	})
}

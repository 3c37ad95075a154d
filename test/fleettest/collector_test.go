package fleettest_test

import (
	"encoding/hex"
	"io"
	"maps"
	"net/http"
	"sync"
	"testing"
	"time"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const (
	collectorAddress = "127.0.0.1:4318"
	collectorURL     = "http://" + collectorAddress + "/otlp/"
)

// tracingTo makes the control plane and the nodes export traces.
func tracingTo(endpoint string) rig.Option {
	return rig.WithControl(func(c *controlhost.ControlConfig) { c.TraceEndpoint = endpoint })
}

// startSilentCollector accepts requests at collectorURL, but never responds.
func startSilentCollector(f fleet) {
	f.Serve(collectorAddress, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that the client has left
		<-r.Context().Done()
	})
}

// playedCollector takes spans as an OpenTelemetry collector does.
type playedCollector struct {
	t     *testing.T
	mu    sync.Mutex
	spans map[string]map[string][]taken // by trace and name
	more  chan struct{}
}

type taken struct {
	*otlp.Span
	service string
}

// startCollector receives spans at collectorURL.
func startCollector(f fleet) *playedCollector {
	c := &playedCollector{t: f.t, spans: map[string]map[string][]taken{}, more: make(chan struct{}, 1)}
	f.Serve(collectorAddress, c.ServeHTTP)
	return c
}

func (c *playedCollector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var req collector.ExportTraceServiceRequest
	if err == nil {
		err = proto.Unmarshal(body, &req)
	}
	if err != nil || r.URL.Path != "/otlp/v1/traces" {
		c.t.Errorf("%s %s: %v", r.Method, r.URL, err)
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	for _, rs := range req.ResourceSpans {
		for _, ss := range rs.ScopeSpans {
			for _, s := range ss.Spans {
				trace := hex.EncodeToString(s.TraceId)
				if c.spans[trace] == nil {
					c.spans[trace] = map[string][]taken{}
				}
				c.spans[trace][s.Name] = append(c.spans[trace][s.Name], taken{s, attribute(rs.Resource.Attributes, "service.name")})
			}
		}
	}
	c.mu.Unlock()
	select {
	case c.more <- struct{}{}:
	default:
	}
	w.Header().Set("Content-Type", "application/x-protobuf")
	answer, err := proto.Marshal(&collector.ExportTraceServiceResponse{})
	if err != nil {
		c.t.Error(err)
	}
	_, _ = w.Write(answer)
}

func attribute(all []*common.KeyValue, key string) string {
	for _, a := range all {
		if a.Key == key {
			switch v := a.Value.Value.(type) {
			case *common.AnyValue_StringValue:
				return v.StringValue
			case *common.AnyValue_IntValue:
				return string(rune('0' + v.IntValue))
			}
		}
	}
	return ""
}

// await returns a trace once it has that many spans of each name, at least one where none is told, and no other.
func (c *playedCollector) await(trace string, want map[string]int) map[string][]taken {
	c.t.Helper()
	end := time.NewTimer(30 * time.Second)
	defer end.Stop()
	for {
		c.mu.Lock()
		have := map[string]int{}
		for name, spans := range c.spans[trace] {
			if have[name] = len(spans); want[name] == 0 {
				have[name] = 0
			}
		}
		spans := maps.Clone(c.spans[trace])
		c.mu.Unlock()
		if maps.Equal(have, want) {
			return spans
		}
		select {
		case <-c.more:
		case <-end.C:
			c.t.Fatalf("trace %s has %v, want %v", trace, have, want)
		}
	}
}

// all returns the spans of each trace that has come, once there are n traces.
func (c *playedCollector) all(n int) map[string][]taken {
	c.t.Helper()
	end := time.NewTimer(30 * time.Second)
	defer end.Stop()
	for {
		c.mu.Lock()
		traces := map[string][]taken{}
		for id, named := range c.spans {
			for _, spans := range named {
				traces[id] = append(traces[id], spans...)
			}
		}
		c.mu.Unlock()
		if len(traces) >= n {
			return traces
		}
		select {
		case <-c.more:
		case <-end.C:
			c.t.Fatalf("%d traces, want %d", len(traces), n)
		}
	}
}

package telemetry

import (
	"bytes"
	"cmp"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestStandardVariables(t *testing.T) {
	const base, exact = "EXPORTER_OTLP_ENDPOINT=URL/base ", "EXPORTER_OTLP_TRACES_ENDPOINT=URL"
	for name, tt := range map[string]struct{ endpoint, variables, path, service, warning string }{
		"base URL":                  {variables: base, path: "/base/v1/traces"},
		"traces URL":                {variables: base + exact + "/spans", path: "/spans"},
		"traces URL without a path": {variables: exact, path: "/"},
		"explicit endpoint":         {endpoint: "URL", variables: exact, path: "/v1/traces"},
		"disabled":                  {endpoint: "URL", variables: "SDK_DISABLED=True"},
		"no exporter":               {endpoint: "URL", variables: "TRACES_EXPORTER=none"},
		"service name":              {"URL", "SERVICE_NAME=first RESOURCE_ATTRIBUTES=service.name=second", "/v1/traces", "first", ""},
		"resource attribute":        {"URL", "SERVICE_NAME= RESOURCE_ATTRIBUTES=service.name=second", "/v1/traces", "second", ""},
		"sampler":                   {"URL", "TRACES_SAMPLER=always_off", "/v1/traces", "", "OTEL_TRACES_SAMPLER"},
		"invalid boolean":           {"URL", "SDK_DISABLED=1", "/v1/traces", "", "OTEL_SDK_DISABLED"},
		"gRPC":                      {"URL", "EXPORTER_OTLP_PROTOCOL=grpc", "/v1/traces", "", "OTEL_EXPORTER_OTLP_PROTOCOL"},
	} {
		t.Run(name, func(t *testing.T) {
			var path string
			var body, log bytes.Buffer
			collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				path = r.URL.Path
				_, _ = body.ReadFrom(r.Body)
			}))
			defer collector.Close()
			expand := strings.NewReplacer("URL", collector.URL).Replace
			c := Config{Endpoint: expand(tt.endpoint), Service: "fallback", Logger: slog.New(slog.NewTextHandler(&log, nil))}
			for pair := range strings.FieldsSeq(expand(tt.variables)) {
				key, value, _ := strings.Cut(pair, "=")
				t.Setenv("OTEL_"+key, value)
				c.Environ = append(c.Environ, "OTEL_"+pair)
			}
			tracer, err := New(c)
			if err != nil {
				t.Fatal(err)
			}
			tracer.Rollout(uuid, Span{Name: "rollout"})
			err = tracer.Close()
			if err != nil {
				t.Fatal(err)
			}
			collector.Close()
			if path != tt.path {
				t.Errorf("spans sent to %q, want %q", path, tt.path)
			}
			if want := cmp.Or(tt.service, "fallback"); path != "" && !strings.Contains(body.String(), want) {
				t.Errorf("the export lacks the service name %q", want)
			}
			if _, got, _ := strings.Cut(strings.TrimSpace(log.String()), "variable="); got != tt.warning {
				t.Errorf("warning about %q, want %q", got, tt.warning)
			}
		})
	}
}

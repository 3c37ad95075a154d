package telemetry

import (
	"cmp"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// environ holds the OTEL_ variables. The specification treats an empty one as unset.
type environ map[string]string

func readEnviron(pairs []string) environ {
	env := environ{}
	for _, pair := range pairs {
		if name, value, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "OTEL_") {
			env[name] = strings.TrimSpace(value)
		}
	}
	return env
}

// tracesURL returns the URL that receives spans, or "" if tracing is disabled. A non-empty base
// overrides the endpoints in the environment.
func (e environ) tracesURL(base string) (string, error) {
	exact := e["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"]
	endpoint := cmp.Or(base, exact, e["OTEL_EXPORTER_OTLP_ENDPOINT"])
	if endpoint == "" || strings.EqualFold(e["OTEL_SDK_DISABLED"], "true") || strings.EqualFold(e["OTEL_TRACES_EXPORTER"], "none") {
		return "", nil
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return "", errors.New("endpoint for traces: want http://host:port or https://host:port, with an optional path")
	}
	if base != "" || exact == "" {
		return u.JoinPath("v1", "traces").String(), nil
	}
	u.Path = cmp.Or(u.Path, "/")
	return u.String(), nil
}

// supported matches the NAME=VALUE pairs that take effect or that describe the fixed behaviour.
var supported = regexp.MustCompile(`(?is)^OTEL_(` + strings.Join([]string{
	`(SERVICE_NAME|RESOURCE_ATTRIBUTES|(SPAN|ATTRIBUTE|EVENT|LINK)_\w+_LIMIT)=.*`,
	`EXPORTER_OTLP_(TRACES_)?(ENDPOINT|HEADERS|COMPRESSION|CERTIFICATE|CLIENT_CERTIFICATE|CLIENT_KEY)=.*`,
	`EXPORTER_OTLP_(TRACES_)?PROTOCOL=http/(protobuf|json)`,
	`SDK_DISABLED=false`, `TRACES_EXPORTER=otlp`, `(METRICS|LOGS)_EXPORTER=none`, `PROPAGATORS=tracecontext`,
}, "|") + `)$`)

// unsupported returns the names of the variables that have no effect. Values may be secret.
func (e environ) unsupported() (names []string) {
	for name, value := range e {
		if value != "" && !supported.MatchString(name+"="+value) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

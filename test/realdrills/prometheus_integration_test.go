//go:build integration && realdrills

package realdrills

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// prometheus is queried by people, dashboards and scripts, and receives samples from agents.
var prometheus = &application{
	name: "Prometheus", story: "/api/v1/query?query=%d", start: startPrometheus,
	readers:   []reader{refreshDashboard, openGraph, showWidget, refreshDashboard, checkHealth},
	newEditor: func(_ *server, b *browser) editor { return &agent{b, fmt.Sprint("agent_", rand.Uint64())} },
}

var (
	metricServer = &instance{data: "metrics"}

	metrics           = &origin{App: prometheus, Instance: metricServer}
	metricsCopy       = &origin{App: prometheus, Instance: metricServer}
	guardedMetrics    = &origin{App: prometheus, Instance: metricServer, Private: true}
	noMetrics         = &origin{App: prometheus, Instance: &instance{data: "no-metrics", empty: true}}
	metricsWithPrefix = &origin{App: prometheus, Instance: &instance{
		data: "metrics-with-prefix", options: []string{"--web.external-url=" + siteURL + "/prometheus", "--web.route-prefix=/"},
	}}
	metricsWithCORS     = &origin{App: prometheus, Instance: metricServer, Directives: `add_header Access-Control-Allow-Origin *;`}
	metricsWithoutQuery = &origin{App: prometheus, Instance: metricServer, Directives: `set $args "";`}
)

func startPrometheus(t *testing.T, i *instance, dir, address string) {
	cmd := exec.Command(program(t, "prometheus"), "--config.file="+os.DevNull, "--storage.tsdb.path="+dir,
		"--web.listen-address="+address, "--web.enable-remote-write-receiver",
		"--web.local-assets="+filepath.Join(cacheDir(t), "prometheus-web/usr/share/prometheus/web"))
	cmd.Args = append(cmd.Args, i.options...)
	startListener(t, "tcp", address, cmd)
	testwait.Eventually(t, "Prometheus is ready", func() error {
		_, err := send(t.Context(), http.DefaultClient, http.MethodGet, "http://"+address+"/-/ready", http.Header{}, nil)
		return err
	})
	if i.empty {
		return
	}
	for n := 1; n <= stories; n++ {
		_, err := send(t.Context(), http.DefaultClient, http.MethodPost, "http://"+address+"/api/v1/write",
			remoteWriteHeader(), remoteWrite(fmt.Sprint("story_", n), float64(n)))
		must(t, err)
	}
}

func remoteWriteHeader() http.Header {
	return http.Header{
		"Content-Type": {"application/x-protobuf"}, "Content-Encoding": {"snappy"}, "X-Prometheus-Remote-Write-Version": {"0.1.0"},
	}
}

// remoteWrite returns a WriteRequest with one current sample.
func remoteWrite(metric string, value float64) []byte {
	field := func(to []byte, number protowire.Number, content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(to, number, protowire.BytesType), content)
	}
	label := field(field(nil, 1, []byte("__name__")), 2, []byte(metric))
	sample := protowire.AppendFixed64(protowire.AppendTag(nil, 1, protowire.Fixed64Type), math.Float64bits(value))
	sample = protowire.AppendVarint(protowire.AppendTag(sample, 2, protowire.VarintType), uint64(time.Now().UnixMilli()))
	series := field(field(nil, 1, label), 2, sample)
	return s2.EncodeSnappy(nil, field(nil, 1, series))
}

// pickQuery returns the parameters of a query, and text that its result contains.
func pickQuery(random *rand.Rand) (parameters, text string) {
	n := pickStory(random)
	query := fmt.Sprintf("sum(last_over_time(story_%d[1d]))", n)
	return url.Values{"query": {query}}.Encode(), fmt.Sprintf(`,"%d"]`, n)
}

// openGraph runs a query in Prometheus's own user interface.
func openGraph(b *browser, _ *application, random *rand.Rand) error {
	if err := b.open(siteURL+"/classic/graph", "Prometheus Time Series"); err != nil {
		return err
	}
	// An inline script defines the prefix of the API's URLs.
	if !b.page.allowsScripts("'unsafe-inline'") {
		return errors.New("the Content-Security-Policy stops the graph page")
	}
	parameters, text := pickQuery(random)
	p, err := b.fetch("empty", http.MethodGet, siteURL+"/api/v1/query?"+parameters, nil, nil)
	if err != nil {
		return err
	}
	return p.require(text)
}

// refreshDashboard sends a query as Grafana does.
func refreshDashboard(b *browser, _ *application, random *rand.Rand) error {
	parameters, text := pickQuery(random)
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	p, err := b.call("Grafana/11.3.0", http.MethodPost, siteURL+"/api/v1/query", header, []byte(parameters))
	if err != nil {
		return err
	}
	return p.require(text)
}

// showWidget sends the query of a script on another site's status page.
func showWidget(b *browser, _ *application, random *rand.Rand) error {
	const statusPage = "https://status.example.org"
	parameters, text := pickQuery(random)
	header := http.Header{"Origin": {statusPage}, "Sec-Fetch-Mode": {"cors"}, "Sec-Fetch-Site": {"cross-site"}}
	p, err := b.call(browserAgent, http.MethodGet, siteURL+"/api/v1/query?"+parameters, header, nil)
	if err != nil {
		return err
	}
	allowed := strings.Join(p.header.Values("Access-Control-Allow-Origin"), ", ")
	if allowed != "*" && allowed != statusPage {
		return fmt.Errorf("browsers reject Access-Control-Allow-Origin: %s", allowed)
	}
	return p.require(text)
}

func checkHealth(b *browser, _ *application, _ *rand.Rand) error {
	return b.readText("Uptime-Kuma/1.23", "/-/healthy", "Healthy")
}

// An agent sends samples of its own metric.
type agent struct {
	*browser
	metric string
}

// signIn does nothing, because agents have no sessions.
func (e *agent) signIn() error { return nil }

// tasks includes an older configuration, whose URL begins with http.
func (e *agent) tasks() []func() error {
	return []func() error{
		func() error { return e.write(siteURL) },
		func() error { return e.write("http://" + siteHost) },
	}
}

func (e *agent) write(base string) error {
	_, err := e.call("Prometheus/2.42.0", http.MethodPost, base+"/api/v1/write", remoteWriteHeader(), remoteWrite(e.metric, 1))
	return err
}

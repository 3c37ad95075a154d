package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// load holds the results reported by a load generator.
type load struct {
	answered  float64
	perSecond float64
	p99       time.Duration
	figure    float64 // in the row's unit, if it has one
}

// sample is one server's result in one round.
type sample struct {
	load
	cpu float64 // CPU microseconds per request
}

// measure runs a load generator and records the server's CPU time per request.
func measure(s server, generate func(server) (load, error)) (sample, error) {
	before, err := s.cpu()
	if err != nil {
		return sample{}, err
	}
	l, err := generate(s)
	if err != nil {
		return sample{}, err
	}
	after, err := s.cpu()
	if err != nil {
		return sample{}, err
	}
	return sample{load: l, cpu: float64((after - before).Microseconds()) / l.answered}, nil
}

// generate runs a load generator and returns its output.
func generate(program string, args ...string) (string, error) {
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", program, err, out)
	}
	return string(out), nil
}

// wrk sends HTTP/1.1 load over 64 keep-alive connections.
func (b *bench) wrk(s server) (load, error) { return b.runWrk(s) }

func (b *bench) runWrk(s server, args ...string) (load, error) {
	if s.authorization != "" {
		args = append(args, "-H", "Authorization: "+s.authorization)
	}
	args = slices.Concat(browserFlags(), []string{"-t2", "-c64"}, args) // a later flag takes precedence
	out, err := generate("wrk", append(args, "-d"+b.length.String(), "--latency", "-H", "Host: "+s.host, "http://"+s.addr+s.path())...)
	if err != nil {
		return load{}, err
	}
	return parseWrk(out)
}

var (
	wrkDone  = regexp.MustCompile(`(\d+) requests in`)
	wrkRate  = regexp.MustCompile(`Requests/sec:\s+([\d.]+)`)
	wrkP99   = regexp.MustCompile(`\s99%\s+([\d.]+(?:us|ms|s|m))`)
	wrkWrong = regexp.MustCompile(`Non-2xx or 3xx responses: (\d+)`)
	wrkLost  = regexp.MustCompile(`Socket errors: (.*)`)
)

func parseWrk(out string) (l load, err error) {
	if m := wrkWrong.FindStringSubmatch(out); m != nil {
		return l, fmt.Errorf("%s requests failed", m[1])
	}
	if m := wrkLost.FindStringSubmatch(out); m != nil {
		return l, fmt.Errorf("socket errors: %s", m[1])
	}
	if l.answered, l.perSecond, err = counts(out, wrkDone, wrkRate); err != nil {
		return l, fmt.Errorf("wrk: %w", err)
	}
	m := wrkP99.FindStringSubmatch(out)
	if m == nil {
		return l, errors.New("wrk reported no 99th percentile")
	}
	l.p99, err = time.ParseDuration(m[1])
	return l, err
}

// saturate returns a generator that sends requests over TLS as fast as the server responds. It uses
// h2load, which unlike wrk can connect to an address other than the URL's host.
func (b *bench) saturate(args ...string) func(server) (load, error) {
	return b.h2load("https", append(args, "-t2", "-D", strconv.Itoa(int(b.length.Seconds())))...)
}

// paced returns a generator that sends about rate requests per second. h2load sends in bursts above
// 100 requests/s per connection, so this uses many connections with staggered starts.
func (b *bench) paced(rate float64) func(server) (load, error) {
	conns := max(1, int(rate/100))
	return b.h2load("http", "--h1", "--rps=100", "-r1", "--rate-period=1ms",
		"-c", strconv.Itoa(conns), "-n", strconv.Itoa(conns*100*int(b.length.Seconds())))
}

// moderate returns a generator that sends 100 requests per second on each of 32 TLS connections.
func (b *bench) moderate(protocolFlag string) func(server) (load, error) {
	requests := 32 * 100 * int(b.length.Seconds())
	return b.h2load("https", protocolFlag, "--rps=100", "-c32", "-n", strconv.Itoa(requests))
}

func (b *bench) h2load(scheme string, args ...string) func(server) (load, error) {
	return func(s server) (load, error) { return b.runH2load(s, scheme, args) }
}

func (b *bench) runH2load(s server, scheme string, args []string) (load, error) {
	log := filepath.Join(b.dir, "h2load.log")
	defer os.Remove(log)
	args = append(browserFlags(), args...)
	if !slices.Contains(args, "--h1") {
		args = append(args, "-H", "Priority: "+image.priority) // Chromium omits it over HTTP/1.1
	}
	out, err := generate("h2load", append(args, "--connect-to="+s.addr, "--log-file="+log, scheme+"://"+s.host+"/")...)
	if err == nil && !slices.Contains(args, "--h1") && !strings.Contains(out, "Application protocol: h2") {
		err = errors.New("HTTP/2 was not negotiated")
	}
	if err != nil {
		return load{}, err
	}
	l, err := parseH2load(out)
	if err != nil {
		return l, err
	}
	raw, err := os.ReadFile(log)
	if err != nil {
		return l, err
	}
	l.p99, err = parseH2loadLog(string(raw))
	return l, err
}

var (
	h2loadDone   = regexp.MustCompile(`requests: .*?(\d+) succeeded`)
	h2loadFailed = regexp.MustCompile(`requests: .*?(\d+) failed`)
	h2loadRate   = regexp.MustCompile(`finished in [^,]*, ([\d.]+) req/s`)
	h2loadWrong  = regexp.MustCompile(`status codes: (\d+) 2xx, (\d+) 3xx, (\d+) 4xx, (\d+) 5xx`)
)

func parseH2load(out string) (l load, err error) {
	if m := h2loadFailed.FindStringSubmatch(out); m != nil && m[1] != "0" {
		return l, fmt.Errorf("%s requests failed", m[1])
	}
	if m := h2loadWrong.FindStringSubmatch(out); m == nil || m[3] != "0" || m[4] != "0" {
		return l, errors.New("h2load reported error responses or no status codes")
	}
	if l.answered, l.perSecond, err = counts(out, h2loadDone, h2loadRate); err != nil {
		return l, fmt.Errorf("h2load: %w", err)
	}
	return l, nil
}

// parseH2loadLog returns the 99th percentile latency from a log whose columns are start time,
// status and microseconds.
func parseH2loadLog(log string) (time.Duration, error) {
	var took []time.Duration
	for line := range strings.Lines(log) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			return 0, fmt.Errorf("h2load's log has a line of %d columns", len(fields))
		}
		n, err := strconv.ParseInt(fields[2], 10, 64)
		if err != nil {
			return 0, fmt.Errorf("h2load's log: %w", err)
		}
		took = append(took, time.Duration(n)*time.Microsecond)
	}
	return percentile(took, 99)
}

// dnsperf queries 1,000 names.
func (b *bench) dnsperf(s server) (load, error) {
	return b.saturateDNS(s, new(dns.Msg).SetQuestion("host7."+apex, dns.TypeA), "-d", b.queries)
}

// pacedDNS sends fixedDNSRate queries per second, and takes the latency of each from dnsperf.
func (b *bench) pacedDNS(s server) (load, error) {
	out, err := b.runDNSPerf(s, "-d", b.queries, "-Q", strconv.Itoa(fixedDNSRate), "-v")
	if err != nil {
		return load{}, err
	}
	return parseVerboseDNSPerf(out)
}

// parseVerboseDNSPerf reads a report that begins with a line such as "> NOERROR a.test A 0.000071"
// for each query. A lost query has "T" and no time, and counts as dnsperf's timeout.
func parseVerboseDNSPerf(out string) (load, error) {
	var took []time.Duration
	var summary strings.Builder
	for line := range strings.Lines(out) {
		switch fields := strings.Fields(line); {
		case len(fields) < 2 || fields[0] != ">":
			summary.WriteString(line)
		case fields[1] == "T":
			took = append(took, 5*time.Second)
		default:
			d, err := time.ParseDuration(fields[len(fields)-1] + "s")
			if err != nil {
				return load{}, fmt.Errorf("dnsperf's line %q: %w", line, err)
			}
			took = append(took, d)
		}
	}
	l, err := parseDNSPerf(summary.String())
	if err == nil {
		l.p99, err = percentile(took, 99)
	}
	return l, err
}

// runDNSPerf sends queries over UDP from 16 ports, with up to 200 in flight.
func (b *bench) runDNSPerf(s server, args ...string) (string, error) {
	host, port, err := net.SplitHostPort(s.addr)
	if err != nil {
		return "", err
	}
	return generate("dnsperf", append(args, "-s", host, "-p", port, "-T", "1", "-c", "16", "-q", "200",
		"-l", strconv.Itoa(int(b.length.Seconds())))...)
}

// saturateDNS sends queries as fast as the server answers. The dnsperf program reports no percentiles,
// so a separate sequential client measures the latency of probe.
func (b *bench) saturateDNS(s server, probe *dns.Msg, args ...string) (load, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	type probed struct {
		took []time.Duration
		err  error
	}
	probing := make(chan probed, 1)
	go func() {
		took, err := probeDNS(ctx, s.addr, probe)
		probing <- probed{took, err}
	}()
	out, err := b.runDNSPerf(s, args...)
	cancel()
	p := <-probing
	if err := errors.Join(err, p.err); err != nil {
		return load{}, err
	}
	l, err := parseDNSPerf(out)
	if err != nil {
		return l, err
	}
	l.answered += float64(len(p.took))
	l.p99, err = percentile(p.took, 99)
	return l, err
}

var (
	dnsDone = regexp.MustCompile(`Queries completed:\s+(\d+)`)
	dnsRate = regexp.MustCompile(`Queries per second:\s+([\d.]+)`)
	dnsLost = regexp.MustCompile(`Queries lost:\s+(\d+)`)
	dnsCode = regexp.MustCompile(`Response codes:\s+NOERROR \d+ \(100\.00%\)`)
)

// maxLost is the fraction of queries that may be lost. UDP drops some under load, but a higher loss
// invalidates the measurement.
const maxLost = 0.001

func parseDNSPerf(out string) (l load, err error) {
	if l.answered, l.perSecond, err = counts(out, dnsDone, dnsRate); err != nil {
		return l, fmt.Errorf("dnsperf: %w", err)
	}
	if !dnsCode.MatchString(out) {
		return l, errors.New("answers other than NOERROR")
	}
	if m := dnsLost.FindStringSubmatch(out); m != nil {
		if lost, err := strconv.ParseFloat(m[1], 64); err != nil || lost > maxLost*l.answered {
			return l, fmt.Errorf("%s of %.0f queries lost", m[1], l.answered)
		}
	}
	return l, nil
}

// probeDNS sends one query at a time until ctx is done and returns the latencies. A lost query
// counts as the full timeout.
func probeDNS(ctx context.Context, addr string, q *dns.Msg) ([]time.Duration, error) {
	client := dns.Client{Timeout: time.Second}
	conn, err := client.Dial(addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	var took []time.Duration
	for ctx.Err() == nil {
		q.Id = dns.Id()
		_, rtt, err := client.ExchangeWithConn(q, conn)
		var timeout net.Error
		switch {
		case errors.As(err, &timeout) && timeout.Timeout():
			rtt = client.Timeout
		case err != nil:
			return nil, err
		}
		took = append(took, rtt)
	}
	return took, nil
}

// counts extracts the request count and rate from a generator's report. It fails if no request
// completed.
func counts(out string, done, rate *regexp.Regexp) (answered, perSecond float64, err error) {
	for _, n := range []struct {
		to *float64
		re *regexp.Regexp
	}{{&answered, done}, {&perSecond, rate}} {
		m := n.re.FindStringSubmatch(out)
		if m == nil {
			return 0, 0, fmt.Errorf("the report has no match for %q:\n%s", n.re, out)
		}
		if *n.to, err = strconv.ParseFloat(m[1], 64); err != nil {
			return 0, 0, err
		}
	}
	if answered == 0 {
		return 0, 0, fmt.Errorf("no request completed:\n%s", out)
	}
	return answered, perSecond, nil
}

// percentile returns the nearest-rank percentile of took, which it sorts in place.
func percentile(took []time.Duration, percent int) (time.Duration, error) {
	if len(took) == 0 {
		return 0, errors.New("no latency was measured")
	}
	slices.Sort(took)
	return took[(len(took)*percent+99)/100-1], nil
}

package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// overloadWarmUp lets the connections open and the queues fill before an overload is measured.
const overloadWarmUp = 3 * time.Second

// overloadRow offers each server twice its peak rate over 4,000 HTTP/1.1 connections. Each waits for its
// response, so the excess queues in the clients.
func (b *bench) overloadRow() (row, error) {
	r := row{title: "twice the peak load, HTTP/1.1", unit: "% of peak", load: b.overload("http", []string{"--h1", "-c64"}, 4000, "--h1")}
	return b.httpRow(r, "http", plainHost, only("nginx", b.proxies(false)))
}

// http2OverloadRow is like overloadRow with up to 12,800 streams, which is more than a node admits.
func (b *bench) http2OverloadRow() (row, error) {
	r := row{title: "twice the peak load, HTTP/2", unit: "% of peak", load: b.overload("https", []string{"-m4", "-c16"}, 128, "-m100")}
	return b.httpRow(r, "https", plainHost, only("nginx", b.proxies(true)))
}

// overload returns a generator that measures a server's peak rate, and then offers twice that over conns
// connections. Its figure is the rate of successful requests, as a percentage of the peak.
func (b *bench) overload(scheme string, peakFlags []string, conns int, protocolFlag string) func(server) (load, error) {
	return func(s server) (load, error) {
		peak, err := b.successes(s, scheme, peakFlags...)
		if err != nil {
			return load{}, err
		}
		rate := fmt.Sprintf("--rps=%.2f", 2*peak.perSecond/float64(conns))
		l, err := b.successes(s, scheme, protocolFlag, "-c"+strconv.Itoa(conns), rate)
		l.figure = 100 * l.perSecond / peak.perSecond
		return l, err
	}
}

// successes runs h2load, and counts the requests that succeed after overloadWarmUp. Unlike runH2load, it
// tolerates failures. The warm-up of h2load itself would leave out the thousands that are then in flight.
func (b *bench) successes(s server, scheme string, args ...string) (l load, err error) {
	log := filepath.Join(b.dir, "h2load.log")
	defer os.Remove(log)
	seconds := strconv.Itoa(int((overloadWarmUp + b.length).Seconds()))
	target := []string{"-t2", "-D", seconds, "--log-file=" + log, "--connect-to=" + s.addr, scheme + "://" + s.host + "/"}
	from := time.Now().Add(overloadWarmUp)
	if _, err := generate("h2load", slices.Concat(browserFlags(), args, target)...); err != nil {
		return l, err
	}
	raw, err := os.ReadFile(log)
	if err != nil {
		return l, err
	}
	for line := range strings.Lines(string(raw)) {
		var began, status, took int64
		if _, err := fmt.Sscan(line, &began, &status, &took); err != nil {
			return l, fmt.Errorf("h2load's line %q: %w", line, err)
		}
		if at := time.UnixMicro(began + took).Sub(from); status == http.StatusOK && 0 <= at && at < b.length {
			l.answered++
		}
	}
	if l.answered == 0 {
		return l, errors.New("no request succeeded")
	}
	l.perSecond = l.answered / b.length.Seconds()
	return l, nil
}

package probe

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// A trace lists the requests around a move to another origin, with their outcomes.
type trace []traced

type traced struct {
	at time.Duration // negative before the change
	call
	size              int64
	status            int
	request, response http.Header
}

// readTrace reads a file that test/realdrills has recorded. Each line begins with a time in milliseconds.
// One continues with "change", and the others with:
//
//	CLIENT METHOD PATH BODY-SIZE STATUS ?REQUEST-HEADERS ?RESPONSE-HEADERS
func readTrace(t *testing.T, name string) (all trace) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	header := func(field string) http.Header {
		values, err := url.ParseQuery(strings.ReplaceAll(field[1:], "www.example.com", firstHost))
		check(err)
		return http.Header(values)
	}
	file, err := os.Open("testdata/traces/" + name + ".gz")
	check(err)
	defer file.Close()
	text, err := gzip.NewReader(file)
	check(err)
	var changed time.Duration
	lines := bufio.NewScanner(text)
	for lines.Scan() {
		var r traced
		var client, request, response string
		_, err := fmt.Sscan(lines.Text(), &r.at, &client, &r.method, &r.path, &r.size, &r.status, &request, &response)
		if client == "change" {
			changed = r.at
			continue
		}
		check(err)
		r.client, r.request, r.response = netip.MustParseAddr(client), header(request), header(response)
		all = append(all, r)
	}
	check(lines.Err())
	for i := range all {
		all[i].at = (all[i].at - changed) * time.Millisecond
	}
	return all
}

// What becomes of the change of a trace.
const (
	undone   = "undone"
	reported = "reported"
	kept     = "kept"
)

// A playback says how to play a trace.
type playback struct {
	// restart, if negative, is when the node restarts.
	restart time.Duration
	// sharedOutage makes the old origin fail from the change on.
	sharedOutage bool
}

var justRestarted = playback{restart: -1}

// play sends the requests through one node with a bake, and returns the result with its reason.
func (all trace) play(t *testing.T, p playback) (result, reason string) {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b traced) int { return cmp.Compare(a.at, b.at) })
	w := newWorld(t, 1, 1, movedOrigin())
	changed, length := w.now.Add(-all[0].at), all[len(all)-1].at
	var current traced
	earlier := map[string]int{} // what the old origin returns to the node's own requests
	w.origin = func(c call, isNew bool) response {
		switch {
		case current.status != 0:
			return response{status: current.status}
		case p.sharedOutage:
			return response{status: http.StatusServiceUnavailable}
		case isNew:
			return usualResponse
		}
		return response{status: earlier[c.path]}
	}
	w.details = func(_ call, _ bool, r *traffic.Request) http.Header {
		r.ContentLength = current.size
		if current.request != nil {
			r.Header = current.request
		}
		return current.response
	}
	serveUntil := func(end time.Duration) {
		for len(all) > 0 && all[0].at < end {
			current, all = all[0], all[1:]
			w.now = changed.Add(current.at)
			w.serve(current.call)
			if current.at < 0 && current.method == http.MethodGet {
				earlier[current.path] = current.status
			}
		}
		current, w.now = traced{}, changed.Add(end)
	}
	if p.restart < 0 {
		serveUntil(p.restart)
		w.restart(w.nodes[0])
	}
	serveUntil(0)
	w.switchNodes()

	result, w.visitors = kept, 0
	w.also = func() []call {
		serveUntil(w.now.Sub(changed))
		if found := w.problems().Regressions; len(found) > 0 && result == kept {
			result, reason = reported, fmt.Sprintf("%+v", found[0])
		}
		return nil
	}
	if f, after := w.watch(length); f != nil {
		return undone, fmt.Sprintf("after %s: %s", after, f.Message)
	}
	return result, reason
}

// problems returns what the first node reports about the zone.
func (w *world) problems() problem.Share {
	var report problem.Report
	traffic.CollectRegressions(w.nodes[0].m.c.Traffic, &report)
	return report.Zones[string(w.nodes[0].live.Host(firstHost).Config.ID)]
}

// These are the results of the bake alone. In the drills, the comparison or the trial stops most of the
// harmful changes earlier.
func TestTracesOfRealApplications(t *testing.T) {
	for name, want := range map[string]string{
		"django-second-origin-with-shared-sessions":     kept,
		"dokuwiki-equal-wiki-server-editors-never-seen": kept,
		"prometheus-second-replica-with-the-same-data":  kept,
		"radicale-equal-server":                         kept,
		"registry-second-replica-with-the-same-secret":  kept,
		"wordpress-equal-server":                        kept,
		"wordpress-equal-server-one-address":            kept,

		// These are harmful. The first two change no outcome.
		"dokuwiki-second-origin-with-its-own-sessions":              kept,
		"prometheus-second-replica-with-other-data":                 kept,
		"prometheus-server-drops-the-query-string":                  undone,
		"prometheus-server-has-the-wrong-external-url":              reported,
		"prometheus-server-repeats-the-cors-header":                 undone,
		"radicale-server-compresses-events":                         undone,
		"radicale-server-has-the-wrong-storage-folder":              undone,
		"radicale-server-sends-401-without-a-challenge":             undone,
		"radicale-x-script-name-without-its-prefix":                 kept + " " + reported,
		"registry-second-replica-with-its-own-secret":               undone,
		"registry-server-asks-for-no-password-at-the-version-check": undone,
		"registry-server-has-nginx-s-default-body-limit":            undone,
		"registry-server-has-the-wrong-volume":                      undone + " " + reported,
		"registry-server-overwrites-x-forwarded-proto":              undone,
		"registry-server-puts-its-own-address-in-upload-urls":       undone,
		"wordpress-server-fails-a-quarter-of-requests-one-address":  reported,
		"wordpress-server-has-nginx-s-default-body-limit":           undone,
		"wordpress-server-has-only-the-front-page-one-address":      reported,
		"wordpress-server-lacks-the-uploads":                        undone,
	} {
		t.Run(name, func(t *testing.T) { readTrace(t, name).want(t, want) })
	}
}

// want plays the trace without and with a restart. results has one result for both, or one for each.
func (all trace) want(t *testing.T, results string) {
	t.Helper()
	usual, restarted, _ := strings.Cut(results, " ")
	for p, want := range map[playback]string{{}: usual, justRestarted: cmp.Or(restarted, usual)} {
		if got, reason := all.play(t, p); got != want {
			t.Errorf("restart %t: the change is %s, want %s: %s", p == justRestarted, got, want, reason)
		}
	}
}

// Package siteverify sends the requests of an access log to a web server and to the node that is to
// replace it, and groups the differences between their responses by cause.
package siteverify

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/accesslog"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
)

// workers limits the requests in flight to each server.
const workers = 8

// missingPath is requested once, to learn how each server responds to a page that does not exist.
const missingPath = "/gdn-site-verify-no-such-page"

// Options configures a verification.
type Options struct {
	// Host is sent in the Host header and as the TLS server name.
	Host string
	// Old and Node are results of ParseAddress.
	Old, Node *url.URL
	// Roots is nil for the system's. Insecure accepts any certificate.
	Roots    *x509.CertPool
	Insecure bool
	// Rate limits the requests per second to each server. Zero means no limit.
	Rate    int
	Timeout time.Duration
	// Header, if not empty, makes each request be compared a second time, with these headers.
	Header http.Header
	// Skip, if not nil, matches the targets that are not sent.
	Skip *regexp.Regexp
	// SendSecrets also sends the targets that seem to hold a secret, such as mailed links.
	SendSecrets bool
	// Sample, if not 0, limits the requests of each kind. See kindOf.
	Sample int
	// Directories lists those whose files are tested in addition to the logged requests.
	Directories []Directory
	// Ignore lists the codes and the header names whose differences are expected.
	Ignore []string
	// Progress, if not nil, is called after each line or request, but never concurrently.
	Progress func(*Report)
}

// Log is an access log.
type Log struct {
	Name string
	io.Reader
}

type verification struct {
	Options
	old, node *server

	seed  maphash.Seed
	seen  map[uint64]struct{} // hashes of requests, so that memory does not depend on their length
	kinds map[uint64]int32

	mu     sync.Mutex
	report Report
}

// Run compares the servers on the distinct GET and HEAD requests in the logs. If it fails after it has
// begun to read them, it returns the results so far with the error.
func Run(ctx context.Context, logs []Log, o Options) (*Report, error) {
	v := &verification{
		Options: o, old: newServer("the old server", o.Old, &o), node: newServer("the node", o.Node, &o),
		seed: maphash.MakeSeed(), seen: map[uint64]struct{}{}, kinds: map[uint64]int32{},
		report: Report{Host: o.Host, Old: o.Old.String(), Node: o.Node.String()},
	}
	for _, s := range [...]*server{v.old, v.node} {
		defer s.transport.CloseIdleConnections()
		if s.missing = s.fetch(ctx, newRequest(http.MethodGet, missingPath, "")); s.missing.err != nil {
			return nil, fmt.Errorf("%s at %s cannot be used: %w", s.name, s.address, s.missing.err)
		}
	}
	running, comparing := errgroup.WithContext(ctx)
	running.SetLimit(workers)
	var readErr error
	for _, log := range logs {
		if readErr == nil {
			readErr = v.read(comparing, log, running)
		}
	}
	for _, d := range o.Directories {
		if readErr == nil {
			v.testFiles(comparing, &d, running)
		}
	}
	err := errors.Join(running.Wait(), readErr, ctx.Err())
	v.report.sort()
	return &v.report, err
}

// read starts a comparison for each new request in a log, until that or ctx ends.
func (v *verification) read(ctx context.Context, log Log, running *errgroup.Group) error {
	lines, err := accesslog.NewReader(log)
	if err != nil {
		return fmt.Errorf("%s: %w", log.Name, err)
	}
	for ctx.Err() == nil {
		e, err := lines.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("%s: %w", log.Name, err)
		}
		var isNew bool
		v.update(func(r *Report) { isNew = v.admit(r, log.Name, &e) })
		if isNew {
			running.Go(func() error { return v.compareEntry(ctx, &e) })
		}
	}
	return nil
}

func (v *verification) update(change func(*Report)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	change(&v.report)
	if v.Progress != nil {
		v.Progress(&v.report)
	}
}

// admit counts a line, and reports whether its request is to be sent.
func (v *verification) admit(r *Report, file string, e *accesslog.Entry) bool {
	r.Lines++
	switch {
	case e.Kind == accesslog.Unreadable:
		r.Unreadable++
		if r.Unreadable == 1 {
			r.FirstUnreadable = fmt.Sprintf("%s:%d", file, e.Line)
		}
		if e.HasNUL && r.FirstNUL == "" {
			r.FirstNUL = fmt.Sprintf("%s:%d", file, e.Line)
		}
	case e.Method != http.MethodGet && e.Method != http.MethodHead, !canSend(e.Target):
		r.OtherMethods++
	case e.Host != "" && e.Host != v.Host:
		r.OtherHosts++
	case v.skips(e.Target):
		r.Skipped++
	case !v.isFirst(e):
		r.Repeated++
	case !v.SendSecrets && !mayRepeat(e.Target):
		r.Skipped++
		r.Secret++
	case !v.sampled(e):
		r.Skipped++
	default:
		return true
	}
	return false
}

func (v *verification) skips(target string) bool { return v.Skip != nil && v.Skip.MatchString(target) }

func canSend(target string) bool {
	_, err := targetURL(target)
	return err == nil
}

// isFirst reports whether no earlier line has the same request. A client that was blocked, perhaps for
// its User-Agent, does not stand for those that were served.
func (v *verification) isFirst(e *accesslog.Entry) bool {
	type identity struct {
		method, target string
		blocked        bool
	}
	key := maphash.Comparable(v.seed, identity{e.Method, e.Target, isBlock(e.Status)})
	_, known := v.seen[key]
	v.seen[key] = struct{}{}
	return !known
}

func (v *verification) sampled(e *accesslog.Entry) bool {
	if v.Sample == 0 {
		return true
	}
	key := maphash.String(v.seed, kindOf(e))
	v.kinds[key]++
	return int(v.kinds[key]) <= v.Sample
}

// kindOf is the same for requests that a configuration probably treats alike. They have the same logged
// status, extension and first two directories, and differ at most in numbers there. Files at the top
// are each a kind, because configurations often name them.
func kindOf(e *accesslog.Entry) string {
	file, query, _ := strings.Cut(e.Target, "?")
	segments := strings.Split(file, "/")
	depth := min(max(len(segments)-1, 2), 3)
	directory := strings.Map(func(r rune) rune {
		if '0' <= r && r <= '9' {
			return -1
		}
		return r
	}, strings.Join(segments[:depth], "/"))
	return fmt.Sprint(e.Method, " ", e.Status, " ", directory, " ", path.Ext(file), " ", query != "")
}

// compareEntry compares one request, and records the result. It fails if a server seems to be down.
func (v *verification) compareEntry(ctx context.Context, e *accesslog.Entry) error {
	r := newRequest(e.Method, e.Target, e.UserAgent)
	r.logged, r.private = e.Status, !mayRepeat(e.Target)
	anonymous := v.compare(ctx, r)
	last, findings := anonymous, anonymous.findings
	if len(v.Header) > 0 {
		r = r.with(v.Header)
		r.private = r.private || credential.InRequest(v.Header, "", nil)
		last = v.compare(ctx, r)
		for _, f := range last.findings {
			known := slices.ContainsFunc(findings, func(other finding) bool { return other.message == f.message })
			if !known {
				f.message += " (with the added headers)"
				findings = append(findings, f)
			}
		}
	}
	if ctx.Err() != nil {
		return nil // the responses were cut short, and Run reports why
	}
	v.update(func(report *Report) {
		v.record(report, e, findings)
		report.countReach(e.Status, anonymous, last)
	})
	return v.checkServers(last)
}

// checkServers fails if a server seems to be down.
func (v *verification) checkServers(last result) error {
	for s, got := range map[*server]*response{v.old: last.old, v.node: last.now} {
		if got.err != nil && s.failures.Load() >= maxFailures {
			return fmt.Errorf("%s at %s has stopped responding: %w", s.name, s.address, got.err)
		}
	}
	return nil
}

func (v *verification) record(r *Report, e *accesslog.Entry, findings []finding) {
	r.Requests++
	if v.addFindings(r, e, findings) {
		r.Matched++
	}
}

// addFindings adds the findings for a request, and reports whether all are expected.
func (v *verification) addFindings(r *Report, e *accesslog.Entry, findings []finding) bool {
	matched := true
	for _, f := range findings {
		if !f.expected && v.ignores(f) {
			f.expected, f.message = true, f.message+" (ignored)"
		}
		matched = matched && f.expected
		r.add(e, f)
	}
	return matched
}

func (v *verification) ignores(f finding) bool {
	return slices.ContainsFunc(v.Ignore, func(name string) bool { return name == f.code || strings.EqualFold(name, f.header) })
}

// countReach counts what equal responses leave unknown, because this client is not the one in the log.
func (r *Report) countReach(logged int, anonymous, last result) {
	old := last.old.status
	if old != 0 && !isMissing(old) && old < http.StatusInternalServerError {
		r.Served++
	}
	if wasServed(logged) && (isDenial(old) || asksToSignIn(last.old)) {
		r.Unreached++
	}
	if isBlock(logged) && isSuccess(anonymous.old.status) && isSuccess(anonymous.now.status) {
		r.Admitted++
	}
}

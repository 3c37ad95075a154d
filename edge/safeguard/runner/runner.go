// Package runner runs the entries of a zone's list against one version of the configuration: pages,
// the scripts and styles that they name, and declared checks. Plans, trials, bakes and gdn doctor all
// use it, and differ only in how a request reaches that version.
package runner

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/dns"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/zone"
)

// UserAgent identifies the node's own requests in the logs of origins.
const UserAgent = "guardyn-probe"

// maxHops limits the requests for one URL when it redirects.
const maxHops = 10

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// Node describes the node that runs a list.
type Node struct {
	// Address is the client address of declared checks. The zero value stands for loopback.
	Address        netip.Addr
	NoDNS, NoHTTPS bool
}

// Runner sends requests and queries to one version of the configuration.
type Runner struct {
	Node
	View *edge.View
	// URLs, if set, keeps Fetch from following a redirect to a URL that was no-store.
	URLs traffic.URLs
	// Other, if set, is the version of the zone with which View is compared. Both must follow the same redirects.
	Other *edge.Zone
	// Send serves one request. It may stop reading the body once that contains text, unless text is empty.
	Send  func(ctx context.Context, r *traffic.Request, text string) (traffic.Reply, error)
	Query func(ctx context.Context, name zone.Name, qtype zone.RRType) (*mdns.Msg, error)
}

// InProcess returns a Runner for a view that need not be live. If origin is not nil, it gets every
// request that its pool would.
func InProcess(n Node, recorder *traffic.Recorder, view *edge.View, origin *pool.Origin) *Runner {
	send := func(ctx context.Context, r *traffic.Request, _ string) (traffic.Reply, error) {
		var pinned *pool.Origin
		if a := replay.Arrive(view, r); a != nil && slices.Contains(replay.PrimaryOrigins(a.Forwarding), origin) {
			pinned = origin
		}
		return traffic.SendTo(ctx, recorder, view, r, pinned)
	}
	query := func(_ context.Context, name zone.Name, qtype zone.RRType) (*mdns.Msg, error) {
		wire, _ := rrset.AppendWire(nil, name.String())
		if answer := new(dns.Comparer).Answer(view.Updated(), wire, uint16(qtype)); answer != nil {
			return answer, nil
		}
		return nil, fmt.Errorf("%s %s is not a valid question", name, qtype)
	}
	return &Runner{Node: n, View: view, Send: send, Query: query}
}

// Response is the response at which a client ends up.
type Response struct {
	traffic.Reply
	// Request is the last request, and Earlier holds those that were redirected.
	Request traffic.Request
	Earlier []traffic.Request
	// FirstStatus is the status before any redirect was followed.
	FirstStatus int
	// Err is the reason why the last request has no Reply.
	Err         error
	Hung, Loops bool
	// Unknown means that the response says nothing about the backend.
	Unknown bool
	Took    time.Duration
}

// Failed reports whether the client got no response, a server error or an endless redirect.
func (r *Response) Failed() bool {
	return r.Hung || r.Loops || r.Failure != nil || r.Status >= http.StatusInternalServerError
}

func (r *Response) String() string {
	switch {
	case r.Hung:
		return "no response in time"
	case r.Loops:
		return "redirect loop"
	case r.Failure != nil && r.Status < http.StatusInternalServerError:
		return "a truncated response"
	}
	return strconv.Itoa(r.Status)
}

// once sends a request, and follows no redirect. The backend hangs if ctx ends first.
func (r *Runner) once(ctx context.Context, request *traffic.Request, text string) *Response {
	began, response := time.Now(), &Response{Request: *request}
	response.Reply, response.Err = r.Send(ctx, request, text)
	response.Took, response.FirstStatus = time.Since(began), response.Status
	response.Hung = response.Err != nil && ctx.Err() != nil
	// A node learns the workspace of a new zone only when that is published.
	denied, _ := errors.AsType[*origingrant.DeniedError](response.Failure)
	undecided := (denied != nil && denied.Undecided) || errors.Is(response.Failure, origingrant.ErrDirectoryUndecided)
	// Any client can make an origin limit the node's address.
	limited := response.Status == http.StatusTooManyRequests
	response.Unknown = (response.Err != nil && !response.Hung) || undecided || limited
	return response
}

// Fetch sends a request, and follows redirects within its zone.
func (r *Runner) Fetch(ctx context.Context, request traffic.Request) *Response {
	response := r.once(ctx, &request, "")
	setsCookies := false
	for {
		next, ok := r.redirectOf(response)
		if !ok {
			return response
		}
		setsCookies = setsCookies || response.Header["Set-Cookie"] != nil
		repeats := slices.ContainsFunc(response.Earlier, func(earlier traffic.Request) bool { return sameURL(&earlier, &response.Request) })
		if repeats || len(response.Earlier) == maxHops-1 {
			// A browser would send the cookies back, which may end what looks like a loop.
			response.Loops = !setsCookies
			return response
		}
		previous := response
		response = r.once(ctx, &next, "")
		response.Earlier = append(previous.Earlier, previous.Request)
		response.FirstStatus = previous.FirstStatus
		response.Wait += previous.Wait
		response.Took += previous.Took
	}
}

func (r *Runner) redirectOf(response *Response) (next traffic.Request, ok bool) {
	location := response.Header.Get("Location")
	if response.Status/100 != 3 || location == "" {
		return next, false
	}
	return r.follow(&response.Request, location, privacy.Redirect)
}

// follow returns the request for a URL that the response to from refers to. ok is false unless the
// URL is in the same zone, and the node may request it.
func (r *Runner) follow(from *traffic.Request, location string, source privacy.Source) (next traffic.Request, ok bool) {
	next, ok = replay.Redirected(r.View, *from, location)
	if !ok || r.View.Host(next.Host) != r.View.Host(from.Host) {
		return next, false
	}
	unreachable := r.NoHTTPS && next.TLSVersion != 0 && from.TLSVersion == 0
	return next, !unreachable && r.URLs.MayRepeat(&next, source, r.View.Host(next.Host), r.Other)
}

func sameURL(a, b *traffic.Request) bool {
	return Scheme(a) == Scheme(b) && a.Host == b.Host && a.Target() == b.Target()
}

// Scheme returns the scheme that the client of r uses.
func Scheme(r *traffic.Request) string {
	if r.TLSVersion != 0 || r.Header.Get("X-Forwarded-Proto") == "https" {
		return "https"
	}
	return "http"
}

// Result is the result of running an entry. The zero value is a pass.
type Result struct {
	Failure error
	// NotRun is the reason why there is no result.
	NotRun string
}

// StatusError is the failure of an entry whose response has an unexpected status.
type StatusError struct {
	Status int
	Text   string
}

func (e *StatusError) Error() string { return e.Text }

// ErrNoResponse is the failure of an entry whose time has run out.
var ErrNoResponse = errors.New("no response in time")

// missing returns the result for a response that has no status to evaluate, and whether it is one.
func (r *Response) missing() (Result, bool) {
	switch {
	case r.Hung:
		return Result{Failure: ErrNoResponse}, true
	case errors.Is(r.Err, traffic.ErrNotSent):
		return Result{NotRun: "the node is busy"}, true
	case r.Err != nil:
		return Result{Failure: r.Err}, true
	case r.Status == http.StatusTooManyRequests:
		return Result{NotRun: "the origin limits the rate of the node's requests"}, true
	case r.Unknown:
		return Result{NotRun: "the node does not know the zone's workspace yet"}, true
	}
	return Result{}, false
}

// Works evaluates a response that must be a page, or a redirect out of the zone.
func (r *Response) Works() Result {
	if result, missing := r.missing(); missing {
		return result
	}
	switch {
	case r.Status >= http.StatusBadRequest:
		return Result{Failure: &StatusError{r.Status, "returns " + strconv.Itoa(r.Status)}}
	case r.Failed():
		return Result{Failure: errors.New("ends in " + r.String())}
	}
	return Result{}
}

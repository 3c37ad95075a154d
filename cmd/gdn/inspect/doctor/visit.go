package doctor

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// maxRedirects limits the redirects that a visit follows.
	maxRedirects = 10
	// maxVisits limits the visits for a name, and maxRemoteVisits those in the console.
	maxVisits       = 256
	maxRemoteVisits = 16
	// parallelVisits is the number of connections that a browser opens to a host.
	parallelVisits = 6
	// visitWindow is how long visits are started for, which leaves the last one time to end.
	visitWindow = 20 * time.Second
)

// The reasons why the target of a redirect is not requested.
var (
	errNotFollowed    = errors.New("the redirect was not followed")
	errNoAddress      = errors.New("its name has no A or AAAA record")
	errPrivateAddress = errors.New("visitors cannot reach that address")
	errPrivateName    = errors.New("its name has only private addresses")
)

// visit is the path of a browser that opens one URL at one entrance.
type visit struct {
	via   *entrance
	start *url.URL
	hops  []hop
	// loop holds the hops that repeat, if the redirects do not end.
	loop []hop
	// outcome judges what the visitor got. It names no cause in the configuration, and no fix.
	outcome Step
}

func (v visit) last() hop { return v.hops[len(v.hops)-1] }

// planVisits combines every open port of some entrances with every path.
func (h *host) planVisits(entrances []*entrance) (planned []visit) {
	var repeats []visit
	for _, e := range entrances {
		for _, scheme := range h.schemes(e) {
			if !e.port(scheme).open() {
				continue
			}
			isFirstPort := len(planned) == 0
			for _, path := range h.paths() {
				v := visit{via: e, start: h.pageURL(scheme, path)}
				planned = append(planned, v)
				// A node takes turns between origins, and only one of them may be broken.
				b := h.backendOf(path)
				ownsOrigins := b.prefix == path || h.requested != nil
				if others := len(b.Origins) - 1; isFirstPort && ownsOrigins && others > 0 {
					repeats = append(repeats, slices.Repeat([]visit{v}, others)...)
				}
			}
		}
	}
	return append(planned, repeats...)
}

// schemes returns the schemes that must work at an entrance. A proxy in front of the nodes may offer
// HTTPS for a host that has no certificate here.
func (h *host) schemes(e *entrance) []string {
	chain := e.https.probe.chain
	offered := e.https.reachesNode || (chain != nil && chain[0].VerifyHostname(h.name.String()) == nil)
	if offered || (h.hasCertificate && e.https.address.IsValid()) {
		return []string{"https", "http"}
	}
	return []string{"http"}
}

// visitAll makes the planned visits, as far as the limits allow.
func (h *host) visitAll(ctx context.Context) {
	atNodes := h.planVisits(h.nearest)
	farther := filter(h.entrances, func(e *entrance) bool { return !slices.Contains(h.nearest, e) })
	planned := slices.Concat(atNodes, h.planVisits(farther))
	limit := maxVisits
	if h.Remote {
		limit = maxRemoteVisits
	}
	began := time.Now()
	slots := make(chan struct{}, parallelVisits)
	var running sync.WaitGroup
	for i, v := range planned {
		if i == len(atNodes) {
			// Otherwise a broken origin's turns could all go to visits through a proxy, and blame it.
			running.Wait()
		}
		slots <- struct{}{}
		if i == limit || time.Since(began) > visitWindow {
			h.omittedVisits = len(planned) - i
			break
		}
		running.Go(func() {
			planned[i] = h.visit(ctx, v.via, v.start)
			<-slots
		})
	}
	running.Wait()
	h.visits = planned[:len(planned)-h.omittedVisits]
}

// visit requests start, and follows redirects with the cookies and HSTS policies that it receives.
func (h *host) visit(ctx context.Context, via *entrance, start *url.URL) visit {
	v := visit{via: via, start: start}
	jar, _ := cookiejar.New(nil) // fails for no options
	for next := start; next != nil; next = v.next() {
		if len(v.hops) > maxRedirects {
			v.loop = cycle(v.hops, next)
			break
		}
		v.hops = append(v.hops, h.fetch(ctx, via, next, jar))
	}
	v.outcome = judgeVisit(v)
	if ctx.Err() != nil {
		v.outcome = unchecked(ctx.Err())
	}
	return v
}

// next returns the URL that a browser requests after the last hop, or nil.
func (v visit) next() *url.URL {
	if v.last().location == nil {
		return nil
	}
	next := *v.last().location
	next.Host = strings.ToLower(next.Host)
	requiresHTTPS := slices.ContainsFunc(v.hops, func(earlier hop) bool { return earlier.hsts && earlier.url.Hostname() == next.Hostname() })
	if requiresHTTPS && next.Scheme == "http" {
		next.Scheme, next.Host = "https", strings.TrimSuffix(next.Host, ":80")
	}
	return &next
}

// cycle returns the hops since the last request for next, or all if there was none. It ignores
// queries, which often grow with each round.
func cycle(hops []hop, next *url.URL) []hop {
	for i, earlier := range slices.Backward(hops) {
		if showPage(earlier.url) == showPage(next) {
			return hops[i:]
		}
	}
	return hops
}

// showPage is like show, but omits the query.
func showPage(u *url.URL) string { return show(&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}) }

// fetch requests u from the first of its servers that accepts a connection.
func (h *host) fetch(ctx context.Context, via *entrance, u *url.URL, jar http.CookieJar) hop {
	servers, err := h.serversOf(ctx, via, u)
	result := hop{url: u, err: err}
	for i, server := range servers[:min(len(servers), maxListed)] {
		attempt := h.request(ctx, server, u, jar)
		if attempt.stage > connecting {
			return attempt
		}
		if i == 0 {
			result = attempt
		}
	}
	return result
}

// serversOf returns where a visitor who came in through via sends a request for u.
func (h *host) serversOf(ctx context.Context, via *entrance, u *url.URL) (servers []netip.AddrPort, err error) {
	standard, isHTTP := standardPorts[u.Scheme]
	number, err := strconv.ParseUint(cmp.Or(u.Port(), fmt.Sprint(standard)), 10, 16)
	if !isHTTP || err != nil {
		return nil, fmt.Errorf("%w: it is not a valid HTTP URL", errNotFollowed)
	}
	name := plain(u.Hostname())
	// A visitor resolves each new name. A visit that began at a node stays there for the zone's sites.
	resolves := via.published && !h.Remote && !h.nodes.LoopbackOnly
	sameEntrance := name == h.name.String() || (!resolves && h.serves(ctx, name))
	if sameEntrance && uint16(number) == standard {
		address := via.port(u.Scheme).address
		if !address.IsValid() {
			return nil, errHTTPSOff
		}
		return []netip.AddrPort{address}, nil
	}
	addresses, err := h.resolveTarget(ctx, name)
	for _, a := range addresses {
		servers = append(servers, netip.AddrPortFrom(a, uint16(number)))
	}
	return servers, err
}

// resolveTarget returns the addresses of a redirect's host. A redirect never leads the check to an
// address that is more private than the site's own, and never leads the console anywhere.
func (h *host) resolveTarget(ctx context.Context, name string) ([]netip.Addr, error) {
	reachable := func(a netip.Addr) bool { return scopeOf(a) >= max(widestScope(h.addresses), ownMachine) }
	literal, _ := netip.ParseAddr(name)
	isPrivate := isLocalhost(name) || literal.IsLoopback() || (literal.IsValid() && !reachable(literal))
	switch {
	case isPrivate && !isLocalhost(h.name.String()):
		return nil, errPrivateAddress
	case h.Remote:
		return nil, fmt.Errorf("%w: the control plane connects only to nodes", errNotFollowed)
	case h.private != "" || isPrivate:
		return nil, fmt.Errorf("%w: the site is only for local use", errNotFollowed)
	case literal.IsValid():
		return []netip.Addr{literal}, nil
	}
	v4, v6, err := h.resolver.addresses(ctx, name)
	all := slices.Concat(v4, v6)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %v", errNotFollowed, err)
	case len(all) == 0:
		return nil, errNoAddress
	case !slices.ContainsFunc(all, reachable):
		return nil, errPrivateName
	}
	return filter(all, reachable), nil
}

func isLocalhost(name string) bool { return strings.HasSuffix("."+name, ".localhost") }

// serves reports whether a name belongs to a published site of the zone.
func (h *host) serves(ctx context.Context, hostname string) bool {
	name, err := zone.ParseName(hostname)
	if err != nil || !name.Under(h.zone) {
		return false
	}
	if known, ok := h.served.Load(name); ok {
		return known.(bool)
	}
	other, err := h.readHost(ctx, name)
	served := err == nil && other.proxied() && !other.unpublished()
	h.served.Store(name, served)
	return served
}

// bypassCache repeats a visit that ended in the cache, with a query that no cached response has.
func (h *host) bypassCache(ctx context.Context, v visit) visit {
	if !v.last().cached || v.outcome.Status != OK {
		return v
	}
	fresh := *v.last().url
	fresh.RawQuery = strings.TrimPrefix(fresh.RawQuery+"&gdn-doctor="+rand.Text()[:8], "&")
	again := h.visit(ctx, v.via, &fresh)
	if again.last().status/100 == 4 {
		return v // the origin may reject unknown parameters
	}
	again.start = v.start
	return again
}

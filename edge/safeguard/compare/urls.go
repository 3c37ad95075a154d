package compare

import (
	"cmp"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
)

// severalClients is the number of clients from which a URL, or a header's value, is not private.
const severalClients = privacy.PublicClients

// anonymousClient is the client address of a comparison, unless rules depend on the visitor's. It is
// reserved for documentation (RFC 5737), so an origin grants it nothing and blames no visitor.
var anonymousClient = netip.MustParseAddr("192.0.2.0")

type page struct{ method, host, path, query string }

func pageOf(r *traffic.Request) page { return page{r.Method, r.Host, r.Path, r.Query} }

// urlCase is one request for the old and the new backend.
type urlCase struct {
	group   *group
	request traffic.Request
	url     string
	// public is set if the URL works without credentials, and visited if it works for several clients.
	public, visited bool
	// closed is set if the origin has refused the URL to several anonymous clients. preferred moves it
	// ahead of the busiest pages.
	closed, preferred bool
	// used is set if the URL is closed, and signed-in clients get it.
	used bool
	// private is set if the URL must not leave the node.
	private bool
	// replica is set if the request gains an origin, and keeps the old ones.
	replica bool
	// target, if not nil, is the configured target of a redirect from a page that is known to work.
	// It is requested instead, and only from the new backend.
	target      *traffic.Request
	expected    time.Duration // the old backend's sampled response time, or 0
	rules       []*rules.Rule // that match before or after the change
	fresh       []*pool.Origin
	origin      *pool.Origin // the new origin that gets the request; nil leaves the choice to the proxy
	turn, place int          // the position in the group and in the host

	old, now []*fetched
	gap      gap
	judged   bool // the responses show what visitors would get
	harm     *harm

	// storedStatus is the refusal that the list has for a closed URL. testClosed sets the other fields.
	storedStatus        int
	closedTested, opens bool
	closedGap           gap
}

func countClients(visits []*visit) int {
	clients := map[netip.Addr]bool{}
	for _, v := range visits {
		clients[v.client] = true
	}
	return len(clients)
}

func (v *visit) anonymous() bool { return !credential.InRequest(v.Header, "", nil) }

// page returns the URL of v without tracking parameters.
func (v *visit) page() page { return page{v.Method, v.Host, v.Path, v.PageQuery()} }

// addSampled adds the URLs of g that several clients requested, and that may be repeated or only
// read a file.
func (p *plan) addSampled(g *group) {
	urls := map[page][]*visit{}
	for _, v := range g.samples {
		if v.IsRead() && !v.sample.Exemplar { // its URL may be redacted
			urls[v.page()] = append(urls[v.page()], v)
			p.known.AddClient(&v.Request, v.client)
		}
	}
	for url, visits := range urls {
		if !p.mayRepeat(url, privacy.Visited) {
			urls[url] = slices.DeleteFunc(visits, func(v *visit) bool { return !v.onlyFiles })
		}
	}
	turns := map[string]int{} // by folder
	for _, url := range popular(urls) {
		if c := p.addURL(g, urls[url], url.query); c != nil {
			folder := folderOf(url.path)
			c.visited, c.turn = true, turns[folder]
			turns[folder]++
		}
	}
	if g.moved && len(turns) == 0 {
		p.addTarget(g)
	}
}

func (p *plan) mayRepeat(url page, source privacy.Source) bool {
	return p.known.MayRepeat(&traffic.Request{Host: url.host, Path: url.path, Query: url.query}, source, p.change.Before, p.change.After)
}

// popular returns the pages that several clients requested, starting with the busiest.
func popular(visits map[page][]*visit) []page {
	pages := slices.DeleteFunc(slices.Collect(maps.Keys(visits)), func(p page) bool { return countClients(visits[p]) < severalClients })
	slices.SortFunc(pages, func(a, b page) int {
		return cmp.Or(cmp.Compare(len(visits[b]), len(visits[a])), cmp.Compare(a.path+a.query+a.host+a.method, b.path+b.query+b.host+b.method))
	})
	return pages
}

// addURL adds a request for the path of the visits. It returns nil if the change does not affect it.
func (p *plan) addURL(g *group, visits []*visit, query string) *urlCase {
	public := slices.IndexFunc(visits, (*visit).anonymous)
	r, route := p.commonRequest(g, visits, visits[max(public, 0)], query)
	private := !p.mayRepeat(visits[0].page(), privacy.Visited)
	// Without its client's headers, the request can take another route.
	if route == nil || (private && !route.readsOnlyFiles()) {
		return nil
	}
	c := p.addCase(r, route)
	c.private = private
	c.public, c.expected = public >= 0, usualWait(visits)
	return c
}

// usualWait returns the median time that the origin took, up to longestWait. It returns 0 if the
// cache served all of the visits.
func usualWait(visits []*visit) time.Duration {
	var waits []time.Duration
	for _, v := range visits {
		if wait := v.sample.Response().Wait; wait > 0 && v.sample.Status != 0 {
			waits = append(waits, wait)
		}
	}
	if len(waits) == 0 {
		return 0
	}
	slices.Sort(waits)
	return min(waits[len(waits)/2], longestWait)
}

// urlOf identifies a case. A request from another site gets other headers, so it is a separate case.
func urlOf(r *traffic.Request) string {
	return strings.TrimSpace(r.Method + " " + r.Host + r.Target() + " " + r.Header.Get("Origin"))
}

func (p *plan) addCase(r traffic.Request, route *route) *urlCase {
	c := &urlCase{group: p.group(route), request: r, url: urlOf(&r), fresh: route.fresh, replica: route.addsReplica()}
	c.rules = slices.Concat(route.before.Rules, route.after.Rules)
	p.cases = append(p.cases, c)
	return c
}

// commonRequest returns a request like model without what could identify its client: credentials,
// headers that several clients did not send alike and, unless rules depend on it, the address.
func (p *plan) commonRequest(g *group, visits []*visit, model *visit, query string) (traffic.Request, *route) {
	r := model.Request
	r.Query, r.RawTarget, r.Header = query, "", http.Header{}
	if path, _, _ := strings.Cut(model.RawTarget, "?"); path != "" {
		r.RawTarget = strings.TrimSuffix(path+"?"+query, "?")
	}
	clientHeaders := fieldname.ClientHeaders(p.change.Before.Config.Settings.ClientIPHeaders)
	for name, values := range model.Header {
		alike := slices.DeleteFunc(slices.Clone(visits), func(v *visit) bool { return !slices.Equal(v.Header[name], values) })
		describesClient := name == "Accept" || name == "Accept-Language" || name == "User-Agent" || name == "X-Forwarded-Proto"
		identifies := credential.Header(name) || name == "X-Forwarded-For" || slices.Contains(clientHeaders, name)
		if describesClient || (!identifies && countClients(alike) >= severalClients) {
			r.Header[name] = values
		}
	}
	identified := r
	for _, name := range clientHeaders {
		if chain := model.Header[name]; chain != nil {
			identified.Header = identified.Header.Clone()
			identified.Header[name] = chain
		}
	}
	if trusted := p.change.Before.TrustedProxies; trusted != nil && trusted.Contains(r.Peer) {
		r.Header.Set(clientHeaders[0], anonymousClient.String())
	} else {
		r.Peer = anonymousClient
	}
	route := p.routeOf(&r)
	if route == nil || route.groupKey != g.groupKey {
		if exact := p.routeOf(&identified); exact != nil && exact.groupKey == g.groupKey {
			return identified, exact
		}
	}
	return r, route
}

// addTarget adds the target of a new redirect, if it is written in the configuration. It is then not
// a visitor's URL, so one client is enough.
func (p *plan) addTarget(g *group) {
	for _, v := range g.samples {
		if !v.IsRead() || !v.anonymous() || !p.pages.Found(&v.Request) {
			continue
		}
		r, route := p.commonRequest(g, nil, v, "")
		isWritten := route != nil && route.moved && strings.HasSuffix(route.after.Location, route.after.Last.Target())
		if isWritten && p.known.MayRepeat(route.after.Last, privacy.Redirect, p.change.Before, p.change.After) {
			c := p.addCase(r, route)
			c.public, c.target = true, route.after.Last
		}
		return
	}
}

// probeOf returns a request for the front page of a host, over plain HTTP.
func probeOf(host string) traffic.Request {
	return traffic.Request{
		Method: http.MethodGet, Host: host, Path: "/", ProtoMajor: 1, ProtoMinor: 1, Peer: anonymousClient,
		Header: http.Header{"User-Agent": {runner.UserAgent}, "Accept": {"text/html,*/*"}},
	}
}

// addFrontPage adds GET / for a host, which needs no samples. visited holds the hosts that have some.
func (p *plan) addFrontPage(host string, visited map[string]bool) {
	r := frontPageOf(p.Before, host)
	if route := p.routeOf(&r); route != nil {
		p.addCase(r, route).public = true
	} else {
		p.addScan(r, visited)
	}
}

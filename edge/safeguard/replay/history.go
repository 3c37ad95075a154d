package replay

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
)

// history holds all of a zone's sampled requests, to learn what its responses depend on.
type history struct {
	visits []*exchange
	// These index the GET requests that a backend responded to.
	resources map[resource]*responses
	paths     map[resource][]*responses // without the query
	shapes    map[resource][]*exchange  // see shapeOf

	byUser  map[*traffic.Sample]dependence
	byShape map[resource]dependence
}

// responses holds the samples of one resource.
type responses struct {
	visits []*exchange
	bodies map[uint64]bool
	// varies is set if one user received different bodies.
	varies bool
}

// dependence is what the samples show about the effect of some part of a request on its response.
type dependence int

const (
	unknown dependence = iota
	independent
	dependent
)

// history indexes the samples on first use, which most changes never get to.
func (z *zoneRun) history() *history {
	if z.past != nil {
		return z.past
	}
	h := &history{resources: map[resource]*responses{}, paths: map[resource][]*responses{}, shapes: map[resource][]*exchange{}}
	for i := range z.sampled {
		v := newExchange(z.Before, &z.sampled[i])
		h.visits = append(h.visits, v)
		if v.request.Method == http.MethodGet && v.response.Status != 0 {
			h.index(v)
		}
	}
	z.past = h
	return h
}

func (h *history) index(v *exchange) {
	all := memo(&h.resources, v.resource, func() *responses {
		all, path := &responses{bodies: map[uint64]bool{}}, resource{v.resource.host, v.resource.path, ""}
		h.paths[path] = append(h.paths[path], all)
		return all
	})
	for _, earlier := range all.visits {
		if earlier.user == v.user && earlier.response.Status == v.response.Status {
			all.varies = all.varies || compareResponses(earlier, v) == dependent
		}
	}
	if all.visits = append(all.visits, v); v.response.Hash != 0 {
		all.bodies[v.response.Hash] = true
	}
	h.shapes[shapeOf(v)] = append(h.shapes[shapeOf(v)], v)
}

// shapeOf groups URLs that are probably pages of one kind, such as /products/17 and /products/red-hat.
func shapeOf(v *exchange) resource {
	segments := strings.Split(v.resource.path, "/")
	for i, s := range segments {
		if strings.ContainsAny(s, "0123456789") || i > 1 && strings.Contains(s, "-") {
			segments[i] = "*"
		}
	}
	return resource{host: v.resource.host, path: strings.Join(segments, "/")}
}

// compareResponses returns independent if two requests got the same response, and dependent if they
// got different ones. Partial responses and passing failures cannot be compared.
func compareResponses(v, w *exchange) dependence {
	d := compareFingerprints(&v.response, &w.response)
	if d == dependent && v.At.Sub(w.At).Abs() > contemporary {
		return unknown // the page may have been edited in between
	}
	return d
}

// contemporary is the time within which two responses are expected to be of the same version.
const contemporary = 20 * time.Minute

func compareFingerprints(a, b *traffic.Response) dependence {
	switch {
	case !definite(a.Status) || !definite(b.Status):
		return unknown
	case a.Status != b.Status || a.Header.Get("Location") != b.Header.Get("Location"):
		return dependent
	case a.Hash == 0 || b.Hash == 0 || a.Header.Get("Content-Encoding") != b.Header.Get("Content-Encoding"):
		return unknown
	case a.Hash == b.Hash && a.Size == b.Size:
		return independent
	}
	return dependent
}

func definite(status int) bool {
	return status >= http.StatusOK && status < http.StatusInternalServerError &&
		status != http.StatusPartialContent && status != http.StatusNotModified && status != http.StatusTooManyRequests
}

// personal reports whether the response to v may be meant only for its user. That is assumed
// unless the samples or the backend show otherwise.
func (h *history) personal(v *exchange) bool {
	if v.user == "" {
		return false
	}
	if d := h.onUser(v); d != unknown {
		return d == dependent
	}
	if v.looksPublic() {
		return false
	}
	return !v.reads() || h.shapeOnUser(v) != independent
}

// shapeOnUser reports whether pages that resemble v differ between users. See onUser.
func (h *history) shapeOnUser(v *exchange) dependence {
	return memo(&h.byShape, shapeOf(v), func() (d dependence) {
		for _, other := range h.shapes[shapeOf(v)] {
			if other.user != "" {
				d = max(d, h.onUser(other))
			}
		}
		return d
	})
}

// onUser compares the response to v with those that other users got for the same resource.
func (h *history) onUser(v *exchange) dependence {
	all := h.resources[v.resource]
	if all == nil || v.request.Method != http.MethodGet {
		return unknown
	}
	return memo(&h.byUser, v.Sample, func() dependence {
		var shared, differs bool
		var anonymous []*exchange // those with another response
		for _, other := range all.visits {
			switch d := compareResponses(v, other); {
			case other.user == v.user || d == unknown:
			case d == independent && other.user == "":
				return independent
			case d == independent:
				shared = true
			case other.user == "":
				differs, anonymous = true, append(anonymous, other)
			default:
				differs = true
			}
		}
		switch {
		case shared && len(anonymous) == 0, (shared || all.varies) && v.looksPublic():
			return independent
		case (shared || varied(anonymous)) && sizedLike(v, anonymous): // the page changes over time
			return independent
		case differs:
			return dependent
		}
		return unknown
	})
}

func varied(visits []*exchange) bool {
	return slices.ContainsFunc(visits, func(v *exchange) bool { return compareResponses(v, visits[0]) == dependent })
}

// sizedLike reports whether the size of v's response lies within those of others with its status.
func sizedLike(v *exchange, others []*exchange) bool {
	var atMost, atLeast bool
	for _, other := range others {
		if other.response.Status == v.response.Status {
			atMost, atLeast = atMost || other.response.Size <= v.response.Size, atLeast || other.response.Size >= v.response.Size
		}
	}
	return atMost && atLeast
}

// servedAnonymously reports whether a request without credentials got the same page as v, or one of its kind.
func (h *history) servedAnonymously(v *exchange) bool {
	return v.reads() && !h.personal(v) && slices.ContainsFunc(h.shapes[shapeOf(v)], func(other *exchange) bool {
		return other.user == "" && other.response.Status/100 == 2
	})
}

// distinct reports whether two requests for different resources got responses that differ because
// of their URLs, and not because time has passed.
func (h *history) distinct(v, w *exchange) bool {
	a, b := h.resources[v.resource], h.resources[w.resource]
	if a == nil || b == nil || a == b || compareResponses(v, w) != dependent || a.bodies[w.response.Hash] || b.bodies[v.response.Hash] {
		return false
	}
	// A page that repeats its own URL differs by tracking parameters, but is the same page.
	return v.resource.path != w.resource.path || without(v.resource.query, traffic.Tracking) != without(w.resource.query, traffic.Tracking)
}

// onParameters compares the response to v with those to requests that differ only in the named query parameters.
func (h *history) onParameters(v *exchange, names []string) (d dependence) {
	named := func(name string) bool { return slices.Contains(names, name) }
	rest, meaningful := without(v.resource.query, named), without(v.resource.query, traffic.Tracking)
	for _, all := range h.paths[resource{v.resource.host, v.resource.path, ""}] {
		query := all.visits[0].resource.query
		if query == v.resource.query || without(query, named) != rest {
			continue
		}
		switch {
		case slices.ContainsFunc(all.visits, func(other *exchange) bool { return h.distinct(v, other) }):
			return dependent
		case all.bodies[v.response.Hash] && without(query, traffic.Tracking) != meaningful:
			d = independent
		}
	}
	return d
}

// mayNeed reports whether nothing shows that the response to v is the same without the named query parameters.
func (h *history) mayNeed(v *exchange, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return !traffic.Tracking(name) }) && !v.static() && h.onParameters(v, names) != independent
}

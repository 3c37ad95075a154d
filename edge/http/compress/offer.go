package compress

import (
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// Offer holds what a request says about the compression of its response.
type Offer struct {
	// Coding is the best coding that the client accepts.
	Coding      Coding
	accepted    [codingCount]bool
	ifNoneMatch []string // as the client sent it
}

// Accept reads r's offer, and restores the origin's entity tags in its preconditions. If-Range is
// left alone: ranges address the uncompressed body, so a compressed copy must not be resumed.
func Accept(r *http.Request) Offer {
	h := r.Header
	o := Offer{ifNoneMatch: h["If-None-Match"]}
	// HTTP/1.0 has no chunked encoding, so a compressed stream would end the connection.
	if r.ProtoAtLeast(1, 1) && !http1.Lists(h["Cache-Control"], "no-transform") && !signedForS3(h) {
		choice := negotiate(h["Accept-Encoding"])
		o.Coding, o.accepted = choice.best, choice.accepted
	}
	if len(o.ifNoneMatch)+len(h["If-Match"])+len(h["If"]) == 0 {
		return o
	}
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	for c := Gzip; c < codingCount; c++ {
		restoreETags(h, "If-Match", c)
		restoreETags(h, "If", c) // WebDAV (RFC 4918 §10.4)
		// A 304 must not make a downstream cache select a coding that its client did not accept.
		if c == o.Coding || !reads {
			restoreETags(h, "If-None-Match", c)
		}
	}
	return o
}

// Accepts reports whether the client can decode c.
func (o *Offer) Accepts(c Coding) bool { return c == o.Coding || o.accepted[c] }

// Prefer replaces Coding with another that the client accepts. h holds the headers of a GET or HEAD
// request, in which Accept has restored the entity tags of the first.
func (o *Offer) Prefer(h http.Header, c Coding) {
	o.Coding = c
	if len(o.ifNoneMatch) > 0 && len(h["If-None-Match"]) > 0 { // a rule may have removed it
		h["If-None-Match"] = o.ifNoneMatch
		restoreETags(h, "If-None-Match", c)
	}
}

// signedForS3 reports whether a request comes from an S3 client. Such clients treat ETag as a
// checksum and Content-Length as the object's size, and they sign If-Match.
func signedForS3(h http.Header) bool {
	credentials := h["Authorization"]
	return len(credentials) > 0 && (strings.HasPrefix(credentials[0], "AWS4-") || strings.HasPrefix(credentials[0], "AWS "))
}

// MayResumeCompressed reports whether If-Range could refer to a compressed copy. Unlike an entity
// tag, a date is the same for every coding.
func (o *Offer) MayResumeCompressed(ifRange []string) bool {
	return o.Coding != Identity && len(ifRange) > 0 && !strings.HasSuffix(ifRange[0], `"`)
}

// Select reports whether to compress a response. It adds Vary if another request for the same
// resource could be compressed. length is the body size, or -1 if unknown.
func (o *Offer) Select(status int, h http.Header, length int64) bool {
	partial := status == http.StatusPartialContent || len(h["Content-Range"]) > 0
	if partial {
		_, total, _ := strings.Cut(h.Get("Content-Range"), "/")
		var known bool
		if length, known = http1.ParseLength(total); !known {
			length = -1
		}
	}
	if status == http.StatusNoContent || status == http.StatusResetContent || !Eligible(h, length) {
		return false
	}
	addVary(h)
	return !partial && o.Coding != Identity
}

// Label changes h to describe the compressed body, whose length it leaves unspecified.
func (o *Offer) Label(h http.Header) {
	c := o.Coding
	h["Content-Encoding"] = codingNames[c : c+1 : c+1]
	delete(h, "Content-Length")
	delete(h, "Accept-Ranges")
	if tag := encodedETag(h, c); tag != "" {
		h["Etag"] = []string{tag}
	}
	// Without a tag, a client would resume by date and get uncompressed bytes from the origin.
	if len(h["Etag"]) == 0 && len(h["Last-Modified"]) > 0 {
		h["Accept-Ranges"] = []string{"none"}
	}
}

// NotModified makes the headers of a 304 response agree with the client's copy (RFC 9110 §15.4.5).
// A 304 does not describe the body, so cached and length give the headers and size of the full
// response. cached is nil if they are unknown.
func (o *Offer) NotModified(h, cached http.Header, length int64) {
	eligible := transformable(h) && (cached == nil || Eligible(cached, length))
	tag := encodedETag(h, o.Coding)
	compressed := eligible && cached != nil
	if len(o.ifNoneMatch) > 0 {
		compressed = strings.Contains(strings.Join(o.ifNoneMatch, ","), strings.TrimPrefix(tag, "W/"))
	}
	if compressed && tag != "" && o.Coding != Identity {
		h["Etag"], eligible = []string{tag}, true
		delete(h, "Accept-Ranges")
	}
	if eligible {
		addVary(h)
		delete(h, "Content-Length")
	}
}

package admin

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

// conditions holds the preconditions of a PUT request (RFC 9110 §13.1).
type conditions struct{ match, noneMatch *tags }

// tags is a parsed If-Match or If-None-Match header.
type tags struct {
	any  bool     // the header is "*"
	list []string // including quotes and any W/ prefix
}

// conditionsOf parses the precondition headers. The error is suitable for showing to the client.
func conditionsOf(h http.Header) (c conditions, err error) {
	if c.match, err = readTags(h, "If-Match"); err != nil {
		return c, err
	}
	c.noneMatch, err = readTags(h, "If-None-Match")
	return c, err
}

func (c conditions) none() bool { return c.match == nil && c.noneMatch == nil }

// readTags parses the named header, or returns nil if it is absent. Repeated header lines form one
// list, which may contain empty elements (RFC 9110 §5.6.1.2).
func readTags(h http.Header, field string) (*tags, error) {
	lines := h.Values(field)
	if len(lines) == 0 {
		return nil, nil
	}
	bad := errors.New(field + `: must be "*" or a comma-separated list of quoted entity tags, such as "7"`)
	rest := strings.Join(lines, ",")
	if strings.Trim(rest, " \t") == "*" {
		return &tags{any: true}, nil
	}
	t := &tags{}
	for {
		if rest = strings.TrimLeft(rest, " \t"); rest == "" {
			break
		}
		if after, empty := strings.CutPrefix(rest, ","); empty {
			rest = after
			continue
		}
		opaque, weak := strings.CutPrefix(rest, "W/")
		if !strings.HasPrefix(opaque, `"`) {
			return nil, bad
		}
		inner, after, closed := strings.Cut(opaque[1:], `"`)
		// RFC 9110 §8.8.3: no spaces and no control characters.
		if !closed || strings.ContainsFunc(inner, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
			return nil, bad
		}
		tag := `"` + inner + `"`
		if weak {
			tag = "W/" + tag
		}
		t.list = append(t.list, tag)
		after = strings.TrimLeft(after, " \t")
		if rest = strings.TrimPrefix(after, ","); after != "" && rest == after {
			return nil, bad
		}
	}
	if len(t.list) == 0 {
		return nil, bad
	}
	return t, nil
}

// fault returns the problem for the first failed precondition, or nil if all hold. standing is the
// stored document, if any. If-Match uses strong comparison, so a weak tag never matches.
// If-None-Match uses weak comparison (RFC 9110 §8.8.3.2).
func (c conditions) fault(standing *source.Stored) *Problem {
	p := &Problem{Status: http.StatusPreconditionFailed}
	var tag string
	if standing != nil {
		tag, p.Version = etag(standing.Version), &standing.Version
	}
	if m := c.match; m != nil {
		switch {
		case standing == nil:
			p.Code, p.Detail = "missing", "there is no document to replace: send If-None-Match: * to create one"
			return p
		case !m.any && !slices.Contains(m.list, tag):
			p.Code, p.Detail = "version_changed", "the stored document has the ETag "+tag+", but If-Match is "+strings.Join(m.list, ", ")+": fetch the document again and retry with its ETag"
			if slices.Contains(m.list, "W/"+tag) {
				p.Detail += " (If-Match never matches a weak tag)"
			}
			return p
		}
	}
	if m := c.noneMatch; m != nil && standing != nil {
		switch {
		case m.any:
			p.Code, p.Detail = "exists", "a document already exists: to replace it, send If-Match with its ETag, "+tag
			return p
		case slices.Contains(m.list, tag), slices.Contains(m.list, "W/"+tag):
			p.Code, p.Detail = "version_changed", "the stored document has the ETag "+tag+", which If-None-Match excludes"
			return p
		}
	}
	return nil
}

// over makes the write conditional on the version of standing. If standing is nil, the write
// requires that no document exists.
func over(o host.PutOptions, standing *source.Stored) host.PutOptions {
	if o.IfVersion, o.Create = nil, standing == nil; standing != nil {
		o.IfVersion = &standing.Version
	}
	return o
}

// overtaken reports whether a write failed because the document changed concurrently. The caller
// must then evaluate the preconditions again.
func overtaken(err error) bool {
	return errors.Is(err, source.ErrVersion) || errors.Is(err, source.ErrExists) || errors.Is(err, source.ErrMissing)
}

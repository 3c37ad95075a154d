package expr

import (
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// Variables for the decoded target. Only rewritten comparisons use them, and explanations show them.
const (
	decodedPath  = "decoded(http.path)"
	decodedQuery = "decoded(http.query)"
	decodedURI   = "decoded(http.uri)"
)

var decodedVariables = map[string]string{"http.path": decodedPath, "http.query": decodedQuery, "http.uri": decodedURI}

// decodedTarget holds the values that a request derives from its path and query on first use.
type decodedTarget struct {
	path, query, uri string
	names            []string
	parameters       map[string][]string
}

func (r *Request) decodedTarget() *decodedTarget {
	if r.decoded.uri == "" {
		d := &r.decoded
		d.path, d.query = requesttarget.DecodePath(r.Path), requesttarget.DecodeQuery(r.Query)
		if d.uri = r.URI(); d.path != r.Path || d.query != r.Query {
			d.uri = requesttarget.Join(d.path, d.query)
		}
	}
	return &r.decoded
}

// HasEscapes reports whether decoding may change the path or query.
func (r *Request) HasEscapes() bool {
	return strings.Contains(r.Path, "%") || strings.Contains(r.Query, "%") || strings.Contains(r.Query, "+")
}

// queryParameters exposes the decoded parameters of a request's query.
type queryParameters Request

func (p *queryParameters) parse() *decodedTarget {
	d := &p.decoded
	if d.parameters != nil || p.Query == "" {
		return d
	}
	d.parameters = map[string][]string{}
	for parameter := range strings.SplitSeq(p.Query, "&") {
		if parameter == "" {
			continue
		}
		name, value, _ := strings.Cut(parameter, "=")
		if name = requesttarget.DecodeQuery(name); d.parameters[name] == nil {
			d.names = append(d.names, name)
		}
		d.parameters[name] = append(d.parameters[name], requesttarget.DecodeQuery(value))
	}
	return d
}

// Get implements Fields.
func (p *queryParameters) Get(name string) (string, bool) {
	values := p.parse().parameters[name]
	if values == nil {
		return "", false
	}
	p.Occurrences = max(p.Occurrences, len(values))
	return values[min(p.Occurrence, len(values)-1)], true
}

// Names implements Fields.
func (p *queryParameters) Names() []string { return p.parse().names }

package expr

import (
	"net/netip"
	"reflect"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
)

// Request supplies an expression's variables and implements cel.Activation. It may be modified
// between evaluations, but not during one.
type Request struct {
	Host, Method, Path, Query, Scheme, Version string
	// RawHost and RawURI are as the client sent them. Rewrite does not change them.
	RawHost, RawURI string

	Headers, Cookies Fields
	Source           netip.Addr
	SNI, TLSVersion  string
	Zone             string
	// Status, CacheStatus and FromFile describe the response, for the rules that transform it.
	Status      int
	CacheStatus string
	FromFile    bool
	// Lists holds the zone's lists. If nil, every in_list call fails.
	Lists Lists
	// Spellings, if not nil, extends Lists.
	Spellings ListSpellings
	// Occurrence selects a value of each repeated query parameter, or the last if there are fewer.
	// Reading a parameter raises Occurrences to the number of its values.
	Occurrence, Occurrences int

	uri     string // cached result of URI
	decoded decodedTarget
}

// Rewrite sets Path and Query and clears what was derived from them. Use it instead of assigning
// them after an evaluation.
func (r *Request) Rewrite(path, query string) {
	was := r.decoded
	r.decoded = decodedTarget{}
	if query == r.Query {
		r.decoded.names, r.decoded.parameters = was.names, was.parameters
	}
	r.Path, r.Query, r.uri = path, query, ""
}

// URI returns the path, followed by "?" and the query if there is one.
func (r *Request) URI() string {
	if r.Query == "" {
		return r.Path
	}
	if r.uri == "" {
		r.uri = r.Path + "?" + r.Query
	}
	return r.uri
}

var _ cel.Activation = (*Request)(nil)

// ResolveName returns the value of a variable.
func (r *Request) ResolveName(name string) (any, bool) {
	switch name {
	case "http.host":
		return types.String(r.Host), true
	case "http.method":
		return types.String(r.Method), true
	case "http.path":
		return types.String(r.Path), true
	case "http.query":
		return types.String(r.Query), true
	case "http.uri":
		return types.String(r.URI()), true
	case "http.query_params":
		return fieldsValue{(*queryParameters)(r)}, true
	case decodedPath:
		return types.String(r.decodedTarget().path), true
	case decodedQuery:
		return types.String(r.decodedTarget().query), true
	case decodedURI:
		return types.String(r.decodedTarget().uri), true
	case "http.raw_host":
		return types.String(r.RawHost), true
	case "http.raw_uri":
		return types.String(r.RawURI), true
	case "http.raw_path":
		path, _, _ := strings.Cut(r.RawURI, "?")
		return types.String(path), true
	case "http.raw_query":
		_, query, _ := strings.Cut(r.RawURI, "?")
		return types.String(query), true
	case "http.status":
		return types.Int(r.Status), true
	case "http.cache_status":
		return types.String(r.CacheStatus), true
	case "http.from_file":
		return types.Bool(r.FromFile), true
	case "http.scheme":
		return types.String(r.Scheme), true
	case "http.version":
		return types.String(r.Version), true
	case "http.headers":
		return fieldsValue{r.Headers}, true
	case "http.cookies":
		return fieldsValue{r.Cookies}, true
	case "ip.src":
		return Addr{r.Source.Unmap()}, true
	case "tls.sni":
		return types.String(r.SNI), true
	case "tls.version":
		return types.String(r.TLSVersion), true
	case "zone.name":
		return types.String(r.Zone), true
	case listsVariable:
		return listsValue{r.Lists, r.Spellings}, true
	}
	return nil, false
}

// Parent returns nil, because a Request has no parent activation.
func (r *Request) Parent() cel.Activation { return nil }

// Fields provides access to a request's headers, cookies or parameters. A nil Fields is empty.
type Fields interface {
	// Get returns the value of name and whether it is there.
	Get(name string) (string, bool)
	// Names returns the distinct names in any stable order. The caller must not modify the result.
	Names() []string
}

// fieldsValue exposes Fields as a CEL map whose missing keys evaluate to "". It must not implement
// traits.Mapper: has() and indexing would then share one Find method, but need different results
// for a missing key.
type fieldsValue struct{ of Fields }

var _ interface {
	traits.Container
	traits.FieldTester
	traits.Indexer
	traits.Iterable
	traits.Sizer
} = fieldsValue{}

func (f fieldsValue) get(key ref.Val) (string, bool) {
	if f.of == nil {
		return "", false
	}
	return f.of.Get(text(key))
}

func (f fieldsValue) names() []string {
	if f.of == nil {
		return nil
	}
	return f.of.Names()
}

func (f fieldsValue) Contains(key ref.Val) ref.Val {
	_, ok := f.get(key)
	return types.Bool(ok)
}

// IsSet implements has().
func (f fieldsValue) IsSet(key ref.Val) ref.Val { return f.Contains(key) }

func (f fieldsValue) Get(key ref.Val) ref.Val {
	s, _ := f.get(key)
	return types.String(s)
}

func (f fieldsValue) Size() ref.Val { return types.Int(len(f.names())) }

func (f fieldsValue) Iterator() traits.Iterator {
	return types.NewStringList(types.DefaultTypeAdapter, f.names()).(traits.Iterable).Iterator()
}

func (f fieldsValue) toMap() map[string]string {
	m := make(map[string]string, len(f.names()))
	for _, name := range f.names() {
		m[name], _ = f.of.Get(name)
	}
	return m
}

func (f fieldsValue) ConvertToNative(t reflect.Type) (any, error) { return native(f.toMap(), "", t) }
func (f fieldsValue) ConvertToType(t ref.Type) ref.Val            { return convert(f, "", t) }
func (f fieldsValue) Equal(other ref.Val) ref.Val {
	return types.NewStringStringMap(types.DefaultTypeAdapter, f.toMap()).Equal(other)
}
func (f fieldsValue) Type() ref.Type { return types.MapType }
func (f fieldsValue) Value() any     { return f.toMap() }

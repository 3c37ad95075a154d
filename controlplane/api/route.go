package api

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// Request body size limits in bytes.
const (
	MaxBody       = kinds.DefaultBytes // JSON bodies except functions and lists
	MaxLargeBody  = kinds.LargeBytes   // functions and lists
	maxImportBody = model.MaxImport
	maxAckBody    = 64 << 10
)

// audience determines which callers can see a route. The control plane authorizes the operation itself.
type audience int

const (
	public audience = iota
	forUsers
	forOperators
	forNodes
)

func (a audience) admits(p model.Principal) bool {
	switch a {
	case public:
		return true
	case forUsers:
		return p.UserID != ""
	case forOperators:
		return p.UserID != "" && p.Operator
	case forNodes:
		return p.NodeID != ""
	}
	return false
}

// route holds the handler and OpenAPI metadata for one method and path.
type route struct {
	method, pattern string
	access          audience
	role            string     // required role, for documentation only
	scope           tokenScope // admits scoped tokens; nil denies them
	summary         string
	query           []string          // accepted parameters; keys of queryParameters
	conditional     bool              // takes If-Match and If-None-Match
	createsIf       func(in any) bool // like creates, for some request bodies
	creates         bool              // honours Idempotency-Key; implied by status 201
	slow            bool              // uses slowTimeout, for full scans and large responses
	foreign         bool              // another package parses the query and responds
	serve           func(*call) error

	// OpenAPI metadata. For non-JSON bodies, in and out are nil and inType and outType give the
	// media type.
	in, out         reflect.Type
	inType, outType string
	status          int
	accepted        bool     // may also return 202
	headers         []string // request headers, keys of headerParameters
	limit           int64    // maximum body size in bytes

	names []string // path parameter names; set by router.add
}

// read builds a GET route that returns JSON.
func read[Out any](rt route, f func(*call) (Out, error)) *route {
	rt.method, rt.status, rt.out = http.MethodGet, http.StatusOK, reflect.TypeFor[Out]()
	rt.serve = func(c *call) error {
		out, err := f(c)
		if err != nil {
			return err
		}
		return c.json(rt.status, out)
	}
	return &rt
}

// write builds a route that accepts and returns JSON. The status defaults to 200.
func write[In, Out any](rt route, f func(*call, In) (Out, error)) *route {
	rt.in, rt.out = reflect.TypeFor[In](), reflect.TypeFor[Out]()
	if rt.status == 0 {
		rt.status = http.StatusOK
	}
	if rt.limit == 0 {
		rt.limit = MaxBody
	}
	if rt.creates = rt.creates || rt.status == http.StatusCreated; rt.creates {
		rt.headers = append(rt.headers, headerIdempotencyKey)
	}
	rt.serve = func(c *call) error {
		var in In
		if err := c.readJSON(&in, rt.limit); err != nil {
			return err
		}
		if rt.creates || rt.createsIf != nil && rt.createsIf(in) {
			return c.createOnce(in, func() (any, error) { return f(c, in) })
		}
		out, err := f(c, in)
		if err != nil {
			return err
		}
		if c.accepted {
			return c.json(http.StatusAccepted, out)
		}
		return c.json(rt.status, out)
	}
	return &rt
}

// act builds a POST route that has no request body and returns JSON.
func act[Out any](rt route, f func(*call) (Out, error)) *route {
	out := read(rt, f)
	out.method = http.MethodPost
	return out
}

// remove builds a DELETE route that returns 204.
func remove(rt route, f func(*call) error) *route {
	rt.method, rt.status = http.MethodDelete, http.StatusNoContent
	rt.serve = func(c *call) error {
		if err := f(c); err != nil {
			return err
		}
		return c.noContent()
	}
	return &rt
}

// call holds the state of one request. Only the serving goroutine may use it.
type call struct {
	h         *Handler
	w         http.ResponseWriter
	r         *http.Request
	route     *route
	principal model.Principal
	params    params
	args      map[string]string // query parameters
	condition condition
	start     time.Time
	status    int // 0 until the response starts
	bytes     int64
	large     bool   // holds a slot in Handler.large
	accepted  bool   // respond with 202 Accepted
	session   bool   // the bearer token is a console session
	era       uint64 // that of the authenticator before it accepted the credential

	sent []byte // the body, once decodeJSON has read it
}

// param returns the value of {name} in the route's pattern.
func (c *call) param(name string) string {
	for i, n := range c.route.names {
		if n == name {
			return c.params[i]
		}
	}
	panic("api: " + c.route.pattern + " has no path parameter {" + name + "}")
}

// setRevision sets the ETag header, unless the object was never saved (n < 1).
func (c *call) setRevision(n int64) {
	if n > 0 {
		c.w.Header().Set("ETag", httpapi.FormatETag(n))
		c.w.Header().Set(httpapi.HeaderRevision, httpapi.FormatETag(n))
	}
}

func (c *call) json(status int, v any) error {
	body, err := encodeJSON(v)
	if err != nil {
		return err
	}
	c.answer(status, "application/json", body)
	return nil
}

var responseJSON = json.JoinOptions(json.Deterministic(true), jsontext.EscapeForHTML(false))

// encodeJSON returns v as a response body.
func encodeJSON(v any) ([]byte, error) {
	body, err := json.Marshal(v, responseJSON)
	return append(body, '\n'), err
}

func (c *call) noContent() error {
	c.answer(http.StatusNoContent, "", nil)
	return nil
}

// answer writes a complete response. It ignores write errors, after which the connection closes.
func (c *call) answer(status int, contentType string, body []byte) {
	if c.refusesRecipient(status) {
		return
	}
	hd := c.w.Header()
	secure(hd)
	if contentType != "" {
		hd["Content-Type"] = []string{contentType}
		hd["Content-Length"] = []string{strconv.Itoa(len(body))}
	}
	c.status = status
	c.w.WriteHeader(status)
	_, _ = c.writeBody(body)
}

// Header values shared between responses. They must not be modified.
var (
	noStore = []string{"no-store"}
	noSniff = []string{"nosniff"}
)

func secure(hd http.Header) {
	hd["Cache-Control"] = noStore
	hd["X-Content-Type-Options"] = noSniff
}

// errTooLarge reports that a request body exceeds its size limit.
type errTooLarge struct{ limit int64 }

func (e *errTooLarge) Error() string {
	return "the body is larger than " + strconv.FormatInt(e.limit, 10) + " bytes"
}

// errMediaType reports an unsupported content type or encoding.
type errMediaType struct{ got, want string }

func (e *errMediaType) Error() string {
	return "unsupported body format " + strconv.Quote(clip(e.got)) + "; send " + e.want
}

// body checks the content type and returns a size-limited request body. It extends the connection
// deadlines for large bodies.
func (c *call) body(limit int64, types ...string) (io.ReadCloser, error) {
	hd := c.r.Header
	if ce := hd.Get("Content-Encoding"); ce != "" && !strings.EqualFold(ce, "identity") {
		return nil, &errMediaType{ce, "it without Content-Encoding"}
	}
	if ct := hd.Get("Content-Type"); ct != "" {
		media, _, _ := strings.Cut(ct, ";")
		media = strings.ToLower(strings.TrimSpace(media))
		ok := false
		for _, t := range types {
			ok = ok || t == media
		}
		if !ok {
			return nil, &errMediaType{ct, types[0]}
		}
	}
	if c.r.ContentLength > limit {
		return nil, &errTooLarge{limit}
	}
	if limit > MaxBody && (c.r.ContentLength < 0 || c.r.ContentLength > MaxBody) {
		if !c.large {
			if c.large = c.h.large.enter(c.principal); !c.large {
				return nil, model.ErrBusy
			}
		}
		// Connection deadlines use real time, not the handler's clock.
		_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(readTimeout + nodeproto.TransferTime(limit)))
		_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(writeTimeout + nodeproto.TransferTime(limit)))
	}
	return revocableBody{http.MaxBytesReader(c.w, c.r.Body, limit), c}, nil
}

// readJSON decodes one JSON value (RFC 8259, I-JSON names) into v. Unknown or duplicate fields,
// invalid UTF-8 and trailing data are reported with their position.
func (c *call) readJSON(v any, limit int64) error {
	return c.decodeJSON(v, limit, json.RejectUnknownMembers(true))
}

// decodeJSON is like readJSON with custom decoding options.
func (c *call) decodeJSON(v any, limit int64, o ...json.Options) error {
	body, err := c.body(limit, "application/json")
	if err != nil {
		return err
	}
	c.sent, err = decodeBody(body, v, o...)
	return err
}

// decodeBody also returns the text that it has decoded.
func decodeBody(body io.Reader, v any, o ...json.Options) ([]byte, error) {
	raw, err := io.ReadAll(body)
	if err != nil {
		return nil, bodyError(err)
	}
	text := textfile.Decode(raw)
	return text, json.Unmarshal(text, v, o...)
}

// bodyError classifies a read error as an oversized or an incomplete body.
func bodyError(err error) error {
	var over *http.MaxBytesError
	if errors.As(err, &over) {
		return &errTooLarge{over.Limit}
	}
	if errors.Is(err, model.ErrUnauthenticated) {
		return err
	}
	return &errBody{err}
}

// errBody reports an incomplete request body.
type errBody struct{ err error }

func (e *errBody) Error() string { return "incomplete request body: " + e.err.Error() }
func (e *errBody) Unwrap() error { return e.err }

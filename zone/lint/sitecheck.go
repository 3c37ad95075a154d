package lint

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/passwordhash"
	"github.com/guardyn-edge/guardyn/internal/syntax/placeholder"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

// This file finds options of a site that probably do not do what their author meant. Each can
// be intended, so it is reported only by the edit that introduces it.

// Codes of mistakes.
const (
	SiteLiteralVariable = "literal_variable"
	LiteralPath         = "literal_path"
	WeakHash            = "weak_password_hash"
	ExactRefusal        = "exact_path_refusal"
	UnbufferedLimit     = "body_limit_exceeds_buffer"
)

// IsSiteCode reports whether a warning comes from this package.
func IsSiteCode(code string) bool {
	return slices.Contains([]string{SiteLiteralVariable, LiteralPath, WeakHash, ExactRefusal, UnbufferedLimit}, code)
}

// LargestBufferedBody is the largest request body that a node buffers by default.
const LargestBufferedBody zone.Size = 12 << 30

// A SiteMistake is a warning about one option.
type SiteMistake struct {
	Code, Message string
	// Harm is zero unless the mistake leaves a page open, or sends someone a wrong value.
	Harm Harm
}

// Harm describes what an option does in place of what its author meant.
type Harm struct{ Subject, Result string }

// SiteMistakes returns those that now has and was lacks. was is zero for a new site.
func SiteMistakes(was, now zone.LoadBalancer) []SiteMistake {
	known := all(was)
	return slices.DeleteFunc(all(now), func(m SiteMistake) bool { return slices.ContainsFunc(known, m.isLike) })
}

// isLike ignores the details of a harmful mistake, such as the status of a refusal.
func (m SiteMistake) isLike(other SiteMistake) bool {
	return m == other || (m.Harm != Harm{} && m.Harm == other.Harm)
}

type mistakes []SiteMistake

func (m *mistakes) add(code, prefix, format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if prefix != "" {
		message = prefix + ": " + message
	}
	*m = append(*m, SiteMistake{Code: code, Message: message})
}

// harms sets the Harm of the last mistake.
func (m mistakes) harms(subject, result string) { m[len(m)-1].Harm = Harm{subject, result} }

func all(b zone.LoadBalancer) mistakes {
	var found mistakes
	found.options("", zone.PathOptions{Auth: b.Auth, Headers: b.Headers, Redirect: b.Redirect})
	found.bodyLimit("", b.BodyLimit, b.Buffer)
	for _, prefix := range slices.Sorted(maps.Keys(b.Paths)) {
		found.prefix(prefix, b.Paths[prefix].Auth != nil)
		found.options(prefix, b.Paths[prefix])
		found.bodyLimit(prefix, b.Paths[prefix].BodyLimit, buffers(b, prefix))
	}
	for _, exact := range slices.Sorted(maps.Keys(b.Responses)) {
		found.response(exact, b.Responses[exact])
	}
	return found
}

// pathPattern matches the lists, parameters and regular expressions that other servers accept as a path.
var pathPattern = regexp.MustCompile(`[,\s]/|/:\w|\{.*}|\[.*]|\||\$$`)

func (m *mistakes) prefix(prefix string, hasAuth bool) {
	if !pathPattern.MatchString(requesttarget.DecodePath(prefix)) {
		return
	}
	m.add(LiteralPath, prefix, "the path is matched literally, not as a list or pattern, so its options and protection "+
		"cover no other path; repeat --path and its options for each prefix")
	if hasAuth {
		m.harms("the protection of "+prefix, "covers only that literal path, so the pages that it names are public")
	}
}

func (m *mistakes) options(prefix string, o zone.PathOptions) {
	if o.Headers != nil {
		m.headers(prefix, "request", o.Headers.Request)
		m.headers(prefix, "response", o.Headers.Response)
	}
	if o.Auth != nil {
		m.hashes(prefix, o.Auth.Users)
		m.url(prefix, "the sign-in URL", o.Auth.Location)
	}
	m.url(prefix, "the redirect", o.Redirect)
}

const literalVariable = "has the name of a variable as plain text"

func (m *mistakes) headers(prefix, side string, values map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if problem := placeholder.InHeader(values[name]); problem != "" {
			m.add(SiteLiteralVariable, prefix, "in the %s header %s, %s", side, name, problem)
			m.harms(fmt.Sprintf("the %s header %s of %s", side, name, cmp.Or(prefix, "the site")), literalVariable)
		}
	}
}

func (m *mistakes) url(prefix, what, value string) {
	if problem := placeholder.InURL(value); problem != "" {
		m.add(SiteLiteralVariable, prefix, "in %s, %s", what, problem)
		m.harms(what+" of "+cmp.Or(prefix, "the site"), literalVariable)
	}
}

// namedUsers limits the users in one message.
const namedUsers = 5

func (m *mistakes) hashes(prefix string, users map[string]string) {
	var weak []string
	for _, name := range slices.Sorted(maps.Keys(users)) {
		if h, err := passwordhash.Parse(users[name]); err == nil && h.Weak() {
			weak = append(weak, fmt.Sprintf("%s (%s)", safetext.Quote(name), h.Scheme))
		}
	}
	if weak == nil {
		return
	}
	list := strings.Join(weak[:min(len(weak), namedUsers)], ", ")
	if len(weak) > namedUsers {
		list += ", and more"
	}
	m.add(WeakHash, prefix, "the password hash is weak for %s: %s; it works, but is easy to crack if it leaks, "+
		"so set a new password with --user NAME or htpasswd -B", plural.Count(len(weak), "user"), list)
}

func (m *mistakes) bodyLimit(prefix string, limit zone.Size, buffered bool) {
	if buffered && limit > LargestBufferedBody {
		m.add(UnbufferedLimit, prefix, "the body_limit is %s, but by default nodes refuse to buffer a body over %s; "+
			"add --stream, or raise GUARDYN_BUFFER_DISK on the nodes", limit, LargestBufferedBody)
	}
}

// buffers returns the value of the option that a prefix sets or inherits.
func buffers(b zone.LoadBalancer, prefix string) bool {
	for ; prefix != "/"; prefix = path.Dir(prefix) {
		if own := b.Paths[prefix].Buffer; own != nil {
			return *own
		}
	}
	return b.Buffer
}

func (m *mistakes) response(exact string, r zone.FixedResponse) {
	if balancer.IsRedirect(r) {
		m.url(exact, "the redirect", r.Body)
		return
	}
	// A name such as /xmlrpc.php is a file, with nothing below it. One such as /.git is a directory.
	isFile := strings.Contains(strings.TrimPrefix(path.Base(exact), "."), ".") && !strings.HasSuffix(exact, "/")
	isFrontPage := exact == "/"
	if r.Status < http.StatusBadRequest || isFile || isFrontPage {
		return
	}
	below := strings.TrimSuffix(exact, "/") + "/x"
	m.add(ExactRefusal, exact, "the response with status %d covers only this exact path, so %s stays open; "+
		"to close everything below it, use a block rule or a password", r.Status, below)
	// Other statuses say that a page is gone or out of order, and are not meant to hide it.
	if slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, r.Status) {
		m.harms("the refusal of "+exact, "covers only that exact path, so "+below+" stays open")
	}
}

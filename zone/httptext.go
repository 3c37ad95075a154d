package zone

import (
	"errors"
	"fmt"
	"net/textproto"
	"net/url"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
)

// isToken reports whether s is a token (RFC 9110 §5.6.2).
func isToken(s string) bool {
	for i := range len(s) {
		c := s[i]
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || digit(c) || strings.IndexByte("!#$%&'*+-.^_`|~", c) >= 0) {
			return false
		}
	}
	return s != ""
}

// checkFieldValue validates a header value (RFC 9110 §5.5).
func checkFieldValue(s string, most int) error {
	if len(s) > most {
		return fmt.Errorf("length is %d bytes, but the limit is %d", len(s), most)
	}
	for i := range len(s) {
		if c := s[i]; c < ' ' && c != '\t' || c == 0x7f {
			return fmt.Errorf("at character %d: a header must not contain a control character", i+1)
		}
	}
	return nil
}

const maxTarget = 8192

// checkTarget validates a request path. It allows a query string if query is true.
func checkTarget(s string, query bool) error {
	if !strings.HasPrefix(s, "/") {
		return fmt.Errorf("%s does not begin with /", quote(s))
	}
	if err := checkURLText(s); err != nil {
		return err
	}
	refused := "?#"
	if query {
		refused = "#"
	}
	if i := strings.IndexAny(s, refused); i >= 0 {
		return fmt.Errorf("at character %d: %q must be written as %%%X", i+1, s[i], s[i])
	}
	if _, err := url.ParseRequestURI(s); err != nil {
		return fmt.Errorf("%s has a bad percent-encoding", quote(s))
	}
	return nil
}

// checkPath validates the path of a rewrite rule, with the same restrictions as a request path.
func checkPath(s string) error {
	if err := checkTarget(s, false); err != nil {
		return err
	}
	if _, err := NormalizePath(s); err != nil {
		return fmt.Errorf("%s must not contain %%00, a dot segment with parameters (..;) or an ambiguous encoded slash", quote(s))
	}
	return nil
}

// checkQuery validates the query of a rewrite rule, with the same restrictions as a request query.
func checkQuery(s string) error {
	if err := checkURLText(s); err != nil {
		return err
	}
	if strings.IndexByte(s, '#') >= 0 {
		return errors.New("# must be written as %23")
	}
	if _, err := NormalizeQuery(s); err != nil {
		return fmt.Errorf("%s has invalid percent-encoding: every %% must be followed by two hex digits, "+
			"and %%00 is not allowed; write %%25 for a literal %%", quote(s))
	}
	return nil
}

// checkURLText checks that s is safe to use in a header or request line.
func checkURLText(s string) error {
	if len(s) > maxTarget {
		return fmt.Errorf("length is %d bytes, but the limit is %d", len(s), maxTarget)
	}
	for i := range len(s) {
		if c := s[i]; c <= ' ' || c >= 0x7f {
			return fmt.Errorf("at character %d: percent-encode spaces, control characters and non-ASCII "+
				"characters (RFC 3986 §2.1)", i+1)
		}
	}
	return nil
}

// checkLocation checks that a redirect destination is an http or https URL or an absolute path.
func checkLocation(s string) error {
	if err := checkURLText(s); err != nil {
		return err
	}
	if strings.HasPrefix(s, "//") || strings.HasPrefix(s, `/\`) {
		return errors.New("browsers treat a location that begins with two slashes as another host; include the scheme")
	}
	u, err := url.Parse(s)
	if err != nil {
		return fmt.Errorf("%s is not a URL", quote(s))
	}
	if strings.HasPrefix(s, "/") {
		return nil
	}
	if u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
		return fmt.Errorf("%s: write an http or https URL, or a path that begins with /", quote(s))
	}
	if _, err := NormalizeHost(u.Host); err != nil {
		return fmt.Errorf("%s: %s is not a host, or its port is over 65535", quote(s), quote(u.Host))
	}
	return nil
}

// parseFieldName lower-cases a header name and checks that rules may modify it. answers selects
// response headers instead of request headers.
func parseFieldName(s string, answers bool) (string, error) {
	if !isToken(s) || len(s) > 256 {
		return "", fmt.Errorf("%s is not a valid header name (RFC 9110 §5.1)", quote(s))
	}
	n := strings.ToLower(s)
	canonical := textproto.CanonicalMIMEHeaderKey(n)
	switch settable := fieldname.SettableInRequest(canonical); {
	case fieldname.Node(n):
		return "", fmt.Errorf("%s: header names that begin with %s are reserved for the node", n, fieldname.NodePrefix)
	case !fieldname.SettableInAnswer(canonical):
		return "", fmt.Errorf("%s is a connection or routing header, which rules cannot change", n)
	case answers || settable:
		return n, nil
	}
	if read := strings.ToLower(fieldname.Read(canonical)); read != n {
		return "", fmt.Errorf("%s: CGI-style servers treat this header as %s, which rules cannot change", n, read)
	}
	if n == "x-forwarded-proto" || n == "x-forwarded-for" {
		return "", fmt.Errorf("%s is set by the node itself; to pass on the value from a proxy or tunnel, add its address to the setting trusted_proxies", n)
	}
	return "", fmt.Errorf("%s is set by the node itself", n)
}

package accesslog

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// parse reads a line. An entry can follow a prefix, as syslog, Docker and Caddy's console encoder add.
func parse(line string) Entry {
	if e := parseURL(line); e.Kind == Request {
		return e
	}
	object, quote := strings.IndexByte(line, '{'), strings.IndexByte(line, '"')
	if object >= 0 && object < quote {
		// A user name can also contain a brace.
		if fields, ok := decodeObject(line[object:]); ok {
			return parseJSON(fields)
		}
	}
	return parseText(line)
}

// parseURL reads a line of a list: a URL, or a path.
func parseURL(line string) Entry {
	if unquoted, rest, ok := cutQuoted(line); ok && rest == "" { // as a spreadsheet saves it
		line = unquoted
	}
	// Messages can begin with a path too, as in "/docker-entrypoint.sh: Configuration complete".
	if strings.ContainsFunc(line, unicode.IsSpace) {
		return Entry{}
	}
	target, _, _ := strings.Cut(line, "#")
	authority := ""
	if m := urlStart.FindStringSubmatch(target); m != nil {
		authority = m[1]
		target = "/" + strings.TrimPrefix(target[len(m[0]):], "/")
	}
	return newEntry(authority, http.MethodGet, target, "", 0)
}

var (
	urlStart = regexp.MustCompile(`^(?i:https?)://(?:[^/?]*@)?([^/?]+)`)
	// proxyManager captures the status, method and host that precede the quoted target in the formats
	// "proxy" and "standard" of Nginx Proxy Manager.
	proxyManager = regexp.MustCompile(` (\d{3}) - (\S+) https? (\S+) $`)
	requestLine  = regexp.MustCompile(`^[A-Z-]+ .+ HTTP/[\d.]+$`)
)

// parseText looks for the request in each quoted field of a line.
func parseText(line string) Entry {
	host := virtualHost(line)
	for rest := line; ; {
		gap, _, _ := strings.Cut(rest, `"`)
		field, after, closed := cutQuoted(rest[len(gap):])
		if !closed {
			return Entry{}
		}
		if m := proxyManager.FindStringSubmatch(gap); m != nil {
			status, _ := parseStatus(m[1])
			bracketed, _, _ := strings.Cut(after, `"`)
			agent, _, _ := cutQuoted(after[len(bracketed):])
			return newEntry(m[3], m[2], field, agent, status)
		}
		// A client can send anything, so a field in the usual place need not look like a request. Harbor
		// has a hyphen there instead of the time.
		inUsualPlace := strings.HasSuffix(gap, "] ") || strings.HasSuffix(gap, " - ")
		if inUsualPlace || requestLine.MatchString(field) {
			if e := parseCommon(host, field, after); e.Kind != Unreadable {
				return e
			}
		}
		rest = after
	}
}

// parseCommon reads a request line, and the `STATUS SIZE ["REFERRER" "AGENT"]` that follow it. It ignores
// further fields. nginx's error log also quotes requests, but without a status.
func parseCommon(host, request, rest string) Entry {
	statusText, rest := cutWord(rest)
	status, ok := parseStatus(strings.Trim(statusText, `"`))
	if !ok {
		return Entry{}
	}
	_, rest = cutWord(rest)      // the size
	_, rest, _ = cutQuoted(rest) // the referrer
	agent, _, _ := cutQuoted(rest)
	method, target := splitRequestLine(request)
	return newEntry(host, method, target, agent, status)
}

func cutWord(s string) (word, rest string) {
	s = strings.TrimLeft(s, blanks)
	if end := strings.IndexAny(s, blanks); end >= 0 {
		return s[:end], s[end:]
	}
	return s, ""
}

const blanks = " \t"

func parseStatus(text string) (status int, ok bool) {
	status, err := strconv.Atoi(text)
	return status, err == nil && len(text) == 3
}

func splitRequestLine(request string) (method, target string) {
	method, target, _ = strings.Cut(request, " ")
	if i := strings.LastIndex(target, " HTTP/"); i >= 0 {
		target = target[:i]
	}
	return method, target
}

// virtualHost returns the host with which Apache's vhost_combined format begins, or "".
func virtualHost(line string) string {
	first, rest, _ := strings.Cut(line, " ")
	client, _, _ := strings.Cut(rest, " ")
	_, port, _ := net.SplitHostPort(first)
	if _, err := strconv.Atoi(port); err != nil {
		return ""
	}
	if _, err := netip.ParseAddr(client); err != nil {
		return ""
	}
	return first
}

// cutQuoted decodes the quoted field at the start of s. nginx writes \xHH, and Apache also \" and \\.
func cutQuoted(s string) (field, rest string, ok bool) {
	s, ok = strings.CutPrefix(strings.TrimLeft(s, blanks), `"`)
	if !ok {
		return "", "", false
	}
	var decoded []byte
	for {
		i := strings.IndexAny(s, `"\`)
		if i < 0 {
			return "", "", false
		}
		decoded = append(decoded, s[:i]...)
		if s[i] == '"' {
			return string(decoded), s[i+1:], true
		}
		value, isRune, tail, err := strconv.UnquoteChar(s[i:], '"')
		if err != nil || isRune { // neither server writes such an escape, so the backslash is literal
			value, tail = '\\', s[i+1:]
		}
		decoded, s = append(decoded, byte(value)), tail
	}
}

func newEntry(authority, method, target, agent string, status int) Entry {
	isMethod := method != "" && strings.Trim(method, "ABCDEFGHIJKLMNOPQRSTUVWXYZ-") == ""
	if !isMethod || !strings.HasPrefix(target, "/") {
		return Entry{Kind: Other}
	}
	if agent == "-" {
		agent = ""
	}
	host := strings.ToLower((&url.URL{Host: authority}).Hostname())
	return Entry{
		Kind: Request, Host: strings.TrimSuffix(host, "."), Method: method, Target: requesttarget.Escape(target, ""), UserAgent: agent, Status: status,
	}
}

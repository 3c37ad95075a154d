package traffic

import (
	"crypto/tls"
	"hash/maphash"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
	"github.com/guardyn-edge/guardyn/internal/text/lazyregexp"
)

// This file turns samples into entries of a zone's learned list. The list is stored, so an entry has
// no address, query string or credential, no private path, and no header value of only one client.

const (
	// sharedBy is the number of clients from which a header's value or a parameter's name may be stored.
	sharedBy = 2
	// Longer paths become patterns, of which only the first directories can be a part.
	longestLearnedPath = 200
	learnedDirectories = 4
	longestLearnedText = 200 // of a header's value
	learnedNames       = 6   // the headers of a request that keep only their name, and its parameters
)

// lesson is a sampled request that an entry is made from.
type lesson struct {
	request   Request
	response  Response
	client    netip.Addr
	sightings *learned.Sightings
}

// teaches reports whether a response shows something lasting about its URL.
func teaches(status int, local bool) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return true
	case http.StatusNotFound, http.StatusGone:
		return !local
	case http.StatusPermanentRedirect:
		return !local // the node sends scanners to HTTPS too
	}
	return status > 0 && status < http.StatusBadRequest
}

// learn adds the request of v, which has ended and is sampled, to the list of its zone.
func (v *Visit) learn(status int) {
	// A change that may be reverted does not show which URLs must keep working.
	if v.Provisional || v.isDefective {
		return
	}
	isServerError := status >= http.StatusInternalServerError
	if !isServerError && !teaches(status, v.local) {
		return
	}
	v.recorder.editList(v.state, v.owner, func(list *learned.List) bool {
		sample := Sample{data: v.sample.data}
		l := lesson{request: sample.Request(), response: sample.Response(), client: v.client, sightings: &list.Sightings}
		if !l.client.IsValid() { // the request ended before the rules ran
			l.client = l.request.Peer
		}
		l.client = ClientOf(l.client)
		// Under a wildcard, the host is the client's choice as much as the path is.
		if configured := CountedHost(v) != ""; !configured && l.countClient("host", "") < privacy.PublicClients {
			return false
		}
		e := learned.Entry{Status: status, Local: v.local, SignedIn: SignedIn(&sample), Seen: v.start}
		l.describe(&e)
		if v.secure && e.TLSVersion == 0 { // a trusted proxy has terminated TLS
			e.TLSVersion = tls.VersionTLS13
		}
		withheld, changed := l.followMoves(list, &e)
		if e.SignedIn && !v.local && isServed(status) { // LearnAccess knows fewer kinds of credential
			changed = list.MarkUsed(e.Name, e.Path, e.Seen) || changed
		}
		changed = list.Record(&e) || changed
		if withheld || isServerError || !l.locate(&e, list) {
			return changed
		}
		changed = list.Put(e) || changed
		return v.recorder.protected.follow(list, &e) || changed
	})
}

// countClient records that the client has used a text on its host, and returns how many clients have.
func (l *lesson) countClient(kind, text string) int {
	return l.sightings.Add(l.client, [...]string{kind, l.request.Host, text})
}

// isShared is like countClient, and reports whether other clients have used the text too.
func (l *lesson) isShared(kind, text string) bool { return l.countClient(kind, text) >= sharedBy }

var programName = lazyregexp.New(`^[A-Za-z][A-Za-z_-]{0,30}`)

// describe fills in the request and the response. The path may still be private.
func (l *lesson) describe(e *learned.Entry) {
	r := &l.request
	e.Name, e.Method = strings.Clone(r.Host), strings.Clone(r.Method)
	e.Path, e.From = strings.Clone(r.Path), maphash.String(pageSeed, r.Path)
	e.HadQuery, e.TLSVersion, e.BodySize = r.Query != "", r.TLSVersion, max(r.ContentLength, 0)
	e.Program = strings.Clone(redactText(programName().FindString(r.Header.Get("User-Agent"))))
	e.Parameters = l.parameters()
	e.Header, e.Response = l.requestHeader(), l.responseHeader()
	e.WaitMS, e.IdleMS = l.response.Wait.Milliseconds(), l.response.Idle.Milliseconds()
}

var parameterName = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_.-]{0,23}$`)

// parameters returns the names of the query parameters that may select the page, if other clients have
// sent them too.
func (l *lesson) parameters() string {
	var names []string
	for pair := range strings.SplitSeq(l.request.Query, "&") {
		// A parameter without a value is the query itself.
		name, _, hasValue := strings.Cut(pair, "=")
		isPlain := hasValue && parameterName().MatchString(name) && redactText(name) == name
		selectsPage := !Tracking(name) && !credential.InRequest(nil, name, nil)
		if isPlain && selectsPage && len(names) < learnedNames && l.isShared("parameter", name) {
			names = append(names, name)
		}
	}
	return learned.JoinParameters(names)
}

// locate counts the clients of e, and makes it a pattern if its path may be private. It reports
// whether e is worth keeping.
func (l *lesson) locate(e *learned.Entry, list *learned.List) bool {
	r := &l.request
	if e.Outcome() == learned.Worked && !e.SignedIn && looksLikeFallback(r, l.response.Header) {
		return false
	}
	directory := l.sharedDirectory()
	// A path that can never be stored must not displace the sightings of others.
	if !fits(r.Path, privacy.PublicClients) {
		return e.Generalize(directory)
	}
	e.Clients = l.countReader(e.Outcome())
	if e.Outcome() == learned.Worked && r.IsRead() && r.PageQuery() == "" {
		e.Bare = learned.Bare{Clients: l.countClient("bare", r.Path), NoStore: learned.IsNoStore(l.response.Header)}
	}
	if fits(r.Path, l.countClient("path", r.Path)) || list.Has(e) {
		return true
	}
	return e.Generalize(directory)
}

// countReader returns the number of clients that have read the path with an outcome, or 0 if the
// request is no read or has a credential in its query.
func (l *lesson) countReader(o learned.Outcome) int {
	r := &l.request
	isRead := !writes(r.Method) && r.ContentLength <= 0 && r.Header["Upgrade"] == nil
	if (!isRead && o != learned.Closed) || credential.InRequest(nil, r.Query, nil) {
		return 0
	}
	return l.countClient(r.Method+outcomeNames[o], r.Path)
}

var outcomeNames = [...]string{learned.Worked: " worked", learned.Closed: " closed", learned.Missing: " missing"}

// fits reports whether the list can hold a path that this many clients have used.
func fits(path string, clients int) bool {
	return len(path) <= longestLearnedPath && privacy.MayStore(path, clients)
}

// sharedDirectory returns the longest start of the path, up to a slash, that may be stored.
func (l *lesson) sharedDirectory() string {
	shared, end := "/", 1
	for range learnedDirectories {
		length := strings.IndexByte(l.request.Path[min(end, len(l.request.Path)):], '/')
		if length < 0 {
			break
		}
		end += length + 1
		if directory := l.request.Path[:end]; fits(directory, l.countClient("path", directory)) {
			shared = directory
		}
	}
	return shared
}

// plainWord matches the values that are too simple to be about one client, such as media types.
var plainWord = lazyregexp.New(`^[a-zA-Z*]{1,16}([/+-][a-zA-Z*]{1,16}){0,4}$`)

// requestHeader returns the headers that rules commonly test, without what identifies the client.
func (l *lesson) requestHeader() learned.Lines {
	var b strings.Builder
	named := 0
	for _, name := range slices.Sorted(maps.Keys(l.request.Header)) {
		value, keep := l.request.Header[name][0], false
		switch name {
		case "Accept", "User-Agent", "Upgrade", "Sec-Fetch-Dest", "Sec-Fetch-Mode", "Sec-Fetch-Site",
			"Access-Control-Request-Method", "Access-Control-Request-Headers":
			keep = l.mayStore(name, value)
		case "Content-Type":
			value, _, _ = strings.Cut(value, ";")
			keep = l.mayStore(name, value)
		case "Origin", "Referer":
			value, keep = l.site(name, value)
		case "Accept-Language":
			value, keep = "*", true
		case "Authorization":
			scheme, _, _ := strings.Cut(value, " ")
			value, keep = redacted, true
			if scheme == "Basic" || scheme == "Bearer" {
				value = scheme + " " + redacted
			}
		case "Cookie":
			value, keep = "session="+redacted, hasSession(value)
		default:
			isOwn := credential.Header(name) || strings.HasPrefix(name, "X-")
			isFromProxy := strings.HasPrefix(name, "X-Forwarded-") || fieldname.AddressClaim(name)
			isFromClient := isOwn && !isFromProxy
			value = redacted
			keep = isFromClient && named < learnedNames && plainWord().MatchString(name)
			if keep {
				named++
			}
		}
		if keep {
			b.WriteString(name + ": " + value + "\n")
		}
	}
	return learned.Lines(b.String())
}

func (l *lesson) mayStore(name, value string) bool {
	if len(value) > longestLearnedText || redactText(value) != value {
		return false
	}
	return plainWord().MatchString(value) || l.isShared(name, value)
}

// site reduces the URL in a header to its origin, and reports whether that may be stored.
func (l *lesson) site(name, value string) (string, bool) {
	u, err := url.Parse(value)
	if err != nil || u.Host == "" {
		return "", false
	}
	if _, err := netip.ParseAddr(u.Hostname()); err == nil {
		return "", false
	}
	site := u.Scheme + "://" + u.Host
	if name == "Referer" {
		site += "/"
	}
	return site, u.Host == l.request.Host || l.mayStore(name, site)
}

// responseHeader returns the headers on which replay depends.
func (l *lesson) responseHeader() learned.Lines {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(l.response.Header)) {
		value := strings.Join(l.response.Header[name], ", ")
		switch name {
		case "Content-Type", "Content-Disposition":
			value, _, _ = strings.Cut(value, ";") // without a file name
		case "Cache-Control", "Content-Encoding", "Vary", "Access-Control-Allow-Credentials", "Access-Control-Allow-Methods",
			"Access-Control-Allow-Headers", "Access-Control-Expose-Headers":
		case "Access-Control-Allow-Origin":
			if _, keep := l.site("Origin", value); !keep && value != "*" {
				continue
			}
		case "Set-Cookie", "Www-Authenticate", "Location", "Grpc-Status", "Sec-Websocket-Accept":
			value = ""
		default:
			continue
		}
		if len(value) <= longestLearnedText {
			b.WriteString(name + ": " + value + "\n")
		}
	}
	return learned.Lines(b.String())
}

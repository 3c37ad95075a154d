package document

import (
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Limits of publish_rate and connect_interval.
const (
	maxPublishRate     = 1_000_000
	maxConnectInterval = time.Minute
)

// ports holds the default port for each session kind and URL scheme.
var ports = map[Kind]map[string]string{
	MQTT: {"mqtt": "1883", "mqtts": "8883", "ws": "80", "wss": "443"},
	NATS: {"nats": "4222", "tls": "4222", "ws": "80", "wss": "443"},
	HTTP: {"http": "80", "https": "443"},
}

func (v *validator) session(p place, w wireSession, mode Mode) Session {
	s := Session{ID: value(w.ID, ""), Credentials: File(value(w.Credentials, ""))}
	if w.Kind == nil {
		p.member("kind").lacks("required: use mqtt, http or nats")
		return s
	}
	if s.Kind = choice(p.member("kind"), w.Kind, MQTT, HTTP, NATS); s.Kind != *w.Kind {
		return s // the remaining checks depend on the kind
	}
	v.address(p, w, &s)
	v.failover(p.member("failover_urls"), w.FailoverURLs, &s)
	v.tls(p.member("tls"), w, &s)
	v.nats(p, w, &s)
	if s.Kind == MQTT {
		v.mqtt(p, w, &s)
		v.will(p.member("will"), w.Will, &s)
		v.noLocal(p.member("no_local"), w.NoLocal, &s)
	} else {
		for name, given := range map[string]bool{
			"protocol": w.Protocol != nil, "clean_start": w.CleanStart != nil, "session_expiry": w.SessionExpiry != nil, "keep_alive": w.KeepAlive != nil,
			"qos2_window": w.QoS2Window != nil, "will": w.Will != nil, "no_local": w.NoLocal != nil, "queue_limit": w.QueueLimit != nil,
		} {
			if given {
				p.member(name).problem("only valid for mqtt sessions, but this one is of kind %s", s.Kind)
			}
		}
	}
	if s.Kind == HTTP {
		for name, given := range map[string]bool{
			"client_id": w.ClientID != nil, "exclusive": w.Exclusive != nil, "publish_rate": w.PublishRate != nil,
			"connect_interval": w.ConnectInterval != nil,
		} {
			if given {
				p.member(name).problem("not valid for http sessions")
			}
		}
		return s
	}
	if s.PublishRate = value(w.PublishRate, 0); s.PublishRate < 0 || s.PublishRate > maxPublishRate {
		p.member("publish_rate").problem("must be between 1 and %d messages a second, or 0 for no limit, got %d", maxPublishRate, s.PublishRate)
	}
	s.ConnectInterval = time.Duration(value(w.ConnectInterval, 0))
	within(p.member("connect_interval"), s.ConnectInterval, 0, maxConnectInterval)
	s.Exclusive = value(w.Exclusive, false)
	s.ClientID = "gdn-" + s.ID
	if mode == Clustered && !s.Exclusive {
		s.ClientID += "-" + Member
	}
	s.ClientID = value(w.ClientID, s.ClientID)
	v.clientID(p.member("client_id"), s, mode)
	return s
}

// address validates the url and listen fields and stores them in s.
func (v *validator) address(p place, w wireSession, s *Session) {
	at := p.member("url")
	switch {
	case s.Kind == HTTP && (w.URL == nil) == (w.Listen == nil):
		p.lacks("an http session needs exactly one of url (to POST messages) and listen (to accept and serve messages)")
	case s.Kind != HTTP && w.Listen != nil:
		p.member("listen").problem("only valid for http sessions, but this one is of kind %s", s.Kind)
	case s.Kind != HTTP && w.URL == nil:
		at.lacks("required: set the broker's URL, such as %s", map[Kind]string{MQTT: "mqtts://HOST", NATS: "nats://HOST"}[s.Kind])
	}
	if w.Listen != nil && s.Kind == HTTP {
		s.Listen = *w.Listen
		host, port, err := net.SplitHostPort(s.Listen)
		if n, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || n == 0 || strings.ContainsAny(host, " /") || len(host) > 255 {
			p.member("listen").problem("%.80q is not an address such as 127.0.0.1:8088 or :8088", s.Listen)
		}
	}
	if w.URL != nil {
		s.URL = v.url(at, *w.URL, s.Kind)
	}
}

// urlList matches comma-separated URLs, as NATS tools accept them.
var urlList = regexp.MustCompile(`^\w+://[^/?]*, *(nats|tls|mqtts?)://`)

// url validates a session URL and returns its normal form.
func (v *validator) url(p place, text string, kind Kind) string {
	if len(text) > MaxTextBytes {
		p.problem("must not exceed %d bytes", MaxTextBytes)
		return ""
	}
	if kind != HTTP && urlList.MatchString(text) {
		p.problem("must be a single URL: list further addresses in failover_urls")
		return ""
	}
	u, err := url.Parse(text)
	if err != nil {
		p.problem("not a valid URL") // omit the text, which may contain a password
		return ""
	}
	u.Scheme = strings.ToLower(u.Scheme)
	standard, known := ports[kind][u.Scheme]
	web := kind == HTTP || u.Scheme == "ws" || u.Scheme == "wss"
	switch {
	case u.User != nil:
		p.problem("must not contain credentials: put them in a file and set credentials: file:NAME")
	case !known:
		p.problem("the URL for a session of kind %s must start with %s", kind, either(schemes(kind)))
	case u.Hostname() == "":
		p.problem("must include a host")
	case u.Fragment != "" || u.RawQuery != "" && !web || strings.Trim(u.Path, "/") != "" && !web:
		p.problem("may contain only a scheme, host and port%s", map[bool]string{true: ", plus a path and query"}[web])
	}
	port := u.Port()
	if port == "" {
		port = standard
	}
	if n, err := strconv.ParseUint(port, 10, 16); known && (err != nil || n == 0) {
		p.problem("%q is not a valid port", port)
	}
	u.Host = net.JoinHostPort(strings.ToLower(u.Hostname()), port)
	if !web {
		u.Path = ""
	}
	if u.Path == "/" {
		u.Path = ""
	}
	return u.String()
}

func schemes(kind Kind) []string {
	var all []string
	for s := range ports[kind] {
		all = append(all, s+"://")
	}
	slices.Sort(all)
	return all
}

func (v *validator) tls(p place, w wireSession, s *Session) {
	if w.TLS == nil {
		return
	}
	t := *w.TLS
	s.TLS = TLS{
		CA: File(value(t.CA, "")), Certificate: File(value(t.Certificate, "")), Key: File(value(t.Key, "")),
		ServerName: value(t.ServerName, ""), ALPN: v.alpn(p.member("alpn"), t.ALPN, s.Kind),
	}
	scheme, _, _ := strings.Cut(s.URL, ":")
	plain := s.URL != "" && (slices.Contains([]string{"mqtt", "ws", "http"}, scheme) || s.Kind == NATS && scheme == "nats")
	switch {
	case (t.Certificate == nil) != (t.Key == nil) && !v.missing(p.member("key").at) && !v.missing(p.member("certificate").at):
		p.problem("certificate and key must be set together")
	case s.Listen != "" && t.Certificate == nil:
		p.lacks("a TLS listener needs certificate and key")
	case s.Listen != "" && t.ServerName != nil:
		p.member("server_name").problem("only valid for outgoing connections, but this session listens")
	case plain:
		p.problem("%s:// does not use TLS; choose another scheme, or remove tls", scheme)
	}
	if s.TLS == (TLS{}) {
		p.lacks("must not be empty: remove it to trust the system's root certificates")
	}
}

// Limits of queue_limit.
const minQueueLimit, maxQueueLimit = 10, 1_000_000_000

func (v *validator) mqtt(p place, w wireSession, s *Session) {
	s.Protocol = choice(p.member("protocol"), w.Protocol, MQTT5, MQTT311)
	s.CleanStart = *w.CleanStart // the caller has filled in the default
	s.KeepAlive = time.Duration(value(w.KeepAlive, duration(DefaultKeepAlive)))
	s.SessionExpiry = time.Duration(value(w.SessionExpiry, 0))
	if w.SessionExpiry == nil && !s.CleanStart {
		s.SessionExpiry = DefaultSessionExpiry
	}
	within(p.member("keep_alive"), s.KeepAlive, 0, 65535*time.Second)
	switch n := value(w.QoS2Window, 1); {
	case w.QoS2Window != nil && s.Protocol != MQTT311:
		p.member("qos2_window").problem("applies only to MQTT 3.1.1; remove it, because an MQTT 5 broker announces its own limit")
	case n < 1 || n > MaxInFlight:
		p.member("qos2_window").problem("must be between 1 and %d, got %d", MaxInFlight, n)
	case n > 1:
		s.QoS2Window = n
	}
	s.QueueLimit = value(w.QueueLimit, 0)
	if w.QueueLimit != nil && (s.QueueLimit < minQueueLimit || s.QueueLimit > maxQueueLimit) {
		p.member("queue_limit").problem("must be between %d and %d, got %d", minQueueLimit, maxQueueLimit, s.QueueLimit)
	}
	at := p.member("session_expiry")
	within(at, s.SessionExpiry, 0, NeverExpires)
	for name, d := range map[string]time.Duration{"keep_alive": s.KeepAlive, "session_expiry": s.SessionExpiry} {
		if d%time.Second != 0 && d > 0 {
			p.member(name).problem("%s is not a whole number of seconds", spell(d))
		}
	}
	switch {
	case s.Protocol == MQTT311 && w.SessionExpiry != nil:
		at.problem("MQTT 3.1.1 has no session expiry: remove this field, because a durable session lasts until the broker removes it")
	case s.Protocol == MQTT311 && !s.CleanStart:
		s.SessionExpiry = NeverExpires
	case s.CleanStart && s.SessionExpiry > 0:
		at.problem("has no effect while clean_start discards the session on each connection: set clean_start: " +
			"false, or remove this field")
	case !s.CleanStart && s.SessionExpiry == 0 && !v.missing(at.at):
		p.member("clean_start").problem("the value false has no effect while the session expires on " +
			"disconnect: remove session_expiry, or set clean_start: true")
	}
}

func (v *validator) clientID(p place, s Session, mode Mode) {
	without := strings.ReplaceAll(s.ClientID, Member, "")
	switch {
	case s.ClientID == "" || len(s.ClientID) > MaxTextBytes:
		p.problem("the client id is %d bytes long, but must be 1 to %d bytes", len(s.ClientID), MaxTextBytes)
	case strings.ContainsFunc(without, func(r rune) bool { return r < ' ' || r == 0x7f || r == '{' || r == '}' }):
		p.problem("%.80q must not contain control characters, or braces other than %s", s.ClientID, Member)
	case mode != Clustered || s.Kind != MQTT:
	case !s.Exclusive && without == s.ClientID:
		p.problem("every member would connect as %s and disconnect the others: include %s in the id, or make the "+
			"session exclusive", s.ClientID, Member)
	case s.Exclusive && s.Durable() && without != s.ClientID:
		p.problem("a durable exclusive session needs the same client id on every member, or failover would "+
			"strand queued messages: remove %s", Member)
	}
}

// clientIDs reports sessions that use the same client ID at one broker and would disconnect each
// other.
func (v *validator) clientIDs(p place, w []wireSession, d *Document) {
	first := map[string]string{}
	for i := range w {
		s, ok := d.Session(value(w[i].ID, ""))
		if !ok || s.Kind != MQTT || s.Endpoint() == "" {
			continue
		}
		key := s.Endpoint() + " " + s.ClientID
		if other, twice := first[key]; twice && other != s.ID {
			p.item(i, w[i].ID).member("client_id").problem("session %s also connects to this broker as %s, so "+
				"they would disconnect each other: use different client ids", other, s.ClientID)
			continue
		}
		first[key] = s.ID
	}
}

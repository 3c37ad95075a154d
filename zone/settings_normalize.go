package zone

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net/textproto"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
)

// Defaults of settings.
const (
	DefaultTraceSampling = Percent(100)
	DefaultLogSampling   = Percent(10_000)

	defaultRefresh uint32 = 7200
	defaultRetry   uint32 = 3600
	defaultExpire  uint32 = 1209600
	defaultMinimum uint32 = 300
	defaultSOATTL  uint32 = 3600
)

// Normalize returns s with defaults set to zero and lists sorted, or an error listing every
// problem.
func (s Settings) Normalize() (Settings, error) {
	var bad problems
	s.TraceSampling = normalPercent(&bad, "trace_sampling", s.TraceSampling, DefaultTraceSampling)
	s.LogSampling = normalPercent(&bad, "log_sampling", s.LogSampling, DefaultLogSampling)
	checkMaxAge(&bad, s.HSTS)
	if s.HSTSPreload && (s.HSTS < 365*day || !s.HSTSIncludeSubdomains) {
		bad.addf("hsts_preload needs hsts_include_subdomains and an hsts of at least 365d, as preload lists do")
	}
	switch interval := time.Duration(s.CheckInterval); {
	case interval == time.Minute:
		s.CheckInterval = 0
	case interval < 0, interval > 24*time.Hour, interval%time.Minute != 0:
		bad.addf("check_interval must be a whole number of minutes between 1m and 24h, got %s", s.CheckInterval)
	}
	switch s.TLSMinVersion {
	case "", "1.3":
	case "1.2":
		s.TLSMinVersion = ""
	default:
		bad.addf("tls_min_version %s: use 1.2 or 1.3", quote(s.TLSMinVersion))
	}
	s.TLSCiphers = sortedUnique(s.TLSCiphers)
	for _, name := range s.TLSCiphers {
		if !safeCipher(name) {
			bad.addf("tls_ciphers: %s is not the IANA name of a secure TLS 1.2 cipher suite", quote(name))
		}
	}
	var err error
	s.TrustedProxies, err = normalPrefixes(s.TrustedProxies, "trusted_proxies")
	bad.add(err)
	s.ClientIPHeaders = s.normalClientIPHeaders(&bad)
	s.ErrorPages = normalErrorPages(&bad, s.ErrorPages)
	s.SOA, err = s.SOA.Normalize()
	bad.in("soa", err)
	s.Checks = normalChecks(&bad, s.Checks)
	if err := bad.err(); err != nil {
		return Settings{}, err
	}
	return s, nil
}

// maxClientIPHeaders limits Settings.ClientIPHeaders.
const maxClientIPHeaders = 4

// normalClientIPHeaders returns canonical names in their order, or nil for the default.
func (s Settings) normalClientIPHeaders(bad *problems) (names []string) {
	for _, text := range s.ClientIPHeaders {
		name := textproto.CanonicalMIMEHeaderKey(text)
		if !fieldname.NamesClient(name) {
			bad.addf("client_ip_headers: %s is not a known header for a client's address; use one such as X-Real-IP or CF-Connecting-IP", quote(text))
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if slices.Equal(names, fieldname.ClientHeaders(nil)) {
		return nil
	}
	if len(names) > maxClientIPHeaders {
		bad.addf("client_ip_headers has %d entries, but the limit is %d", len(names), maxClientIPHeaders)
	}
	return names
}

// normalErrorPages validates pages and returns a copy, which is nil if there are none.
func normalErrorPages(bad *problems, pages map[string]string) map[string]string {
	if len(pages) == 0 {
		return nil
	}
	for _, status := range sortedKeys(pages) {
		bad.add(checkPageStatus(status))
		bad.in("error_pages", checkText(pages[status], "page "+quote(status), maxBody))
	}
	return maps.Clone(pages)
}

// checkPageStatus requires exactly three digits, so that 503 and 0503 cannot both define a page.
func checkPageStatus(status string) error {
	if _, err := parseNumber(status, "status", 400, 599); err != nil || len(status) != 3 {
		return fmt.Errorf("error_pages: status %s is not three digits from 400 to 599", quote(status))
	}
	return nil
}

func normalPercent(bad *problems, what string, p *Percent, def Percent) *Percent {
	switch {
	case p == nil || *p == def:
		return nil
	case *p > 10_000:
		bad.addf("%s %s is over 100%%", what, *p)
	}
	return p
}

func checkMaxAge(bad *problems, d Duration) {
	inRange(bad, "hsts", d, second, 10*366*day, Duration.String)
	if d%second != 0 {
		bad.addf("hsts %s must be in whole seconds", d)
	}
}

func safeCipher(name string) bool {
	return slices.ContainsFunc(tls.CipherSuites(), func(c *tls.CipherSuite) bool {
		return c.Name == name && slices.Contains(c.SupportedVersions, tls.VersionTLS12)
	})
}

// Normalize returns s with default values set to zero, or an error listing every problem.
func (s SOA) Normalize() (SOA, error) {
	var bad problems
	for _, f := range s.seconds() {
		inRange(&bad, f.name, *f.v, 1, MaxTTL, decimal)
		f.set(f.effective())
		zeroDefault(f.v, f.def)
	}
	if s.MName.IsWildcard() {
		bad.addf("mname %s must not be a wildcard", quote(s.MName.s))
	}
	if err := bad.err(); err != nil {
		return SOA{}, err
	}
	return s, nil
}

type soaSeconds struct {
	name string
	v    *uint32
	def  uint32
	zero *bool // nil if the field cannot be 0 seconds
}

func (f soaSeconds) effective() uint32 {
	if *f.v == 0 && (f.zero == nil || !*f.zero) {
		return f.def
	}
	return *f.v
}

func (f soaSeconds) set(seconds uint32) {
	if *f.v = seconds; f.zero != nil {
		*f.zero = seconds == 0
	}
}

func (s *SOA) seconds() []soaSeconds {
	return []soaSeconds{
		{"refresh", &s.Refresh, defaultRefresh, nil},
		{"retry", &s.Retry, defaultRetry, nil},
		{"expire", &s.Expire, defaultExpire, nil},
		{"minimum", &s.Minimum, defaultMinimum, &s.ZeroMinimum},
		{"ttl", &s.TTL, defaultSOATTL, &s.ZeroTTL},
	}
}

// EffectiveSOA returns z's SOA with defaults applied. z's records must be normalised and sorted.
func (z *Zone) EffectiveSOA() SOA {
	s := z.Settings.SOA
	for _, f := range s.seconds() {
		*f.v = f.effective()
	}
	if s.MName.IsZero() {
		for _, r := range z.Records {
			if r.Type == TypeNS && r.Name == z.Name && !r.Target().IsZero() {
				s.MName = r.Target()
				break
			}
		}
	}
	or(&s.MName, below(z.Name, "ns"))
	or(&s.RName, Mailbox(below(z.Name, "hostmaster")))
	return s
}

// below prepends label to n. It returns n if the result would be too long.
func below(n Name, label string) Name {
	if len(label)+1+len(n.s) > maxName {
		return n
	}
	return Name{label + "." + n.s}
}

// EffectiveTraceSampling returns the share of requests that are traced.
func (s Settings) EffectiveTraceSampling() Percent {
	return percentOr(s.TraceSampling, DefaultTraceSampling)
}

// EffectiveLogSampling returns the share of requests in the access log.
func (s Settings) EffectiveLogSampling() Percent { return percentOr(s.LogSampling, DefaultLogSampling) }

func percentOr(p *Percent, def Percent) Percent {
	if p == nil {
		return def
	}
	return *p
}

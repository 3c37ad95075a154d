package compare

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
)

// An application builds its links from Host and X-Forwarded-Proto. If a change gets those wrong, its pages
// look the same, but https://www.example.com/cart has become http://127.0.0.1:3000/cart. So the comparison
// counts the links to each path, in headers and text of any format. A path must both lose a good link and
// gain a bad one, so that a new article can mention localhost.

var absoluteURL = regexp.MustCompile(`(?i)https?://[^\s"'<>()\\?#,;]+`)

// links counts the URLs with one path.
type links struct {
	secure, plain int // those of the site, by scheme
	internal      int
}

func (p *plan) linksIn(f *fetched) map[string]links {
	texts := slices.Concat(slices.Collect(maps.Values(f.Header))...)
	texts = append(texts, strings.ReplaceAll(string(f.Body), `\/`, "/")) // JSON may escape slashes
	byPath := map[string]links{}
	for _, text := range absoluteURL.FindAllString(strings.Join(texts, "\n"), -1) {
		u, err := url.Parse(text)
		if err != nil {
			continue
		}
		count := byPath[u.Path]
		switch isOwn := strings.EqualFold(u.Hostname(), f.Request.Host); {
		case isOwn && u.Scheme == "https":
			count.secure++
		case isOwn:
			count.plain++
		case traffic.IsInternalLink(p.change.After, f.Request.Host, u):
			count.internal++
		}
		byPath[u.Path] = count
	}
	return byPath
}

// brokenLinks returns the harm to the links to the site, or nil if they still lead there.
func (p *plan) brokenLinks(old, now *fetched) (found *harm) {
	before := p.linksIn(old)
	for path, is := range p.linksIn(now) {
		switch was := before[path]; {
		case is.internal > was.internal && is.secure+is.plain < was.secure+was.plain:
			return &harm{harmLinks, "links to the site", "links to an internal address; check the Host header that the origin gets"}
		case is.plain > was.plain && is.secure < was.secure:
			found = &harm{harmLinks, "HTTPS links", "plain HTTP links; check the X-Forwarded-Proto header that the origin gets"}
		}
	}
	return found
}

//go:build integration && realdrills

package realdrills

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/html"
	"golang.org/x/sync/errgroup"
)

const browserAgent = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"

// A browser loads pages with their files, follows redirects, stores cookies and submits forms. It runs
// no scripts. It obeys Referrer-Policy, X-Frame-Options and the script sources of a
// Content-Security-Policy.
type browser struct {
	ctx    context.Context
	client *http.Client
	cached *sync.Map // the URLs of files that it has loaded
	page   *page     // the open page, or nil
	// knowsPassword adds the editors' password to every request.
	knowsPassword bool
}

// newClient returns a client that connects from a loopback address to the server, whatever the URL.
func (s *server) newClient(from string) *http.Client {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	return &http.Client{
		Timeout: time.Minute,
		Transport: tracingTransport{trace: &s.trace, client: from, Transport: &http.Transport{
			// The default post-quantum key exchange costs more CPU time, and no case depends on it.
			TLSClientConfig:   &tls.Config{RootCAs: s.roots, CurvePreferences: []tls.CurveID{tls.X25519}},
			ForceAttemptHTTP2: true,
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				if strings.HasSuffix(address, ":443") {
					return dialer.DialContext(ctx, network, s.https)
				}
				return dialer.DialContext(ctx, network, s.http)
			},
		}},
	}
}

func newBrowser(ctx context.Context, client *http.Client, cached *sync.Map) *browser {
	b := &browser{ctx: ctx, client: client, cached: cached}
	client.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		if len(via) > 20 {
			return fmt.Errorf("redirect loop at %s", next.URL.Path)
		}
		// Unlike net/http, a browser does not name the redirecting URL as the referrer.
		next.Header["Referer"] = via[0].Header["Referer"]
		return nil
	}
	b.restart()
	return b
}

// restart closes the page and forgets all cookies.
func (b *browser) restart() {
	b.page = nil
	b.client.Jar, _ = cookiejar.New(nil) // it never fails
}

// A page is a response.
type page struct {
	status int
	url    *url.URL
	header http.Header
	body   []byte
	root   *html.Node // set for a document
}

// send returns an error unless the final response has a 2xx status.
func send(ctx context.Context, client *http.Client, method, target string, header http.Header, body []byte) (*page, error) {
	p, err := exchange(ctx, client, method, target, header, body)
	if err != nil {
		return nil, err
	}
	if p.status/100 != 2 {
		return nil, fmt.Errorf("%s %s: status %d", method, target, p.status)
	}
	return p, nil
}

// exchange returns the final response, whatever its status.
func exchange(ctx context.Context, client *http.Client, method, target string, header http.Header, body []byte) (*page, error) {
	request, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, target, err)
	}
	return &page{status: response.StatusCode, url: response.Request.URL, header: response.Header, body: content}, nil
}

// fetchKinds gives Accept and Sec-Fetch-Mode for each value of Sec-Fetch-Dest.
var fetchKinds = map[string]struct{ accept, mode string }{
	"document": {"text/html,application/xhtml+xml,*/*;q=0.8", "navigate"},
	"iframe":   {"text/html,application/xhtml+xml,*/*;q=0.8", "navigate"},
	"style":    {"text/css,*/*;q=0.1", "no-cors"},
	"script":   {"*/*", "no-cors"},
	"image":    {"image/png,image/*;q=0.8,*/*;q=0.5", "no-cors"},
	"empty":    {"application/json, */*;q=0.1", "cors"},
}

// fetch sends a request on behalf of the open page. header may be nil.
func (b *browser) fetch(destination, method, target string, header http.Header, body []byte) (*page, error) {
	if header == nil {
		header = http.Header{}
	}
	b.identify(header, browserAgent)
	if destination == "script" || destination == "style" {
		// Compressing these files for every reader would take most of a drill's CPU time.
		header.Set("Accept-Encoding", "identity")
	}
	header.Set("Accept", fetchKinds[destination].accept)
	header.Set("Sec-Fetch-Dest", destination)
	header.Set("Sec-Fetch-Mode", fetchKinds[destination].mode)
	header.Set("Sec-Fetch-Site", "none")
	if b.page != nil {
		header.Set("Sec-Fetch-Site", "same-origin")
		// All requests are for the page's own origin, so the other policies in use send the whole URL.
		origin := "null"
		if b.page.header.Get("Referrer-Policy") != "no-referrer" {
			origin = siteURL
			header.Set("Referer", b.page.url.String())
		}
		if method != http.MethodGet {
			header.Set("Origin", origin)
		}
	}
	return send(b.ctx, b.client, method, target, header, body)
}

// call sends a request as a program does. header may be nil.
func (b *browser) call(agent, method, target string, header http.Header, body []byte) (*page, error) {
	if header == nil {
		header = http.Header{}
	}
	b.identify(header, agent)
	return send(b.ctx, b.client, method, target, header, body)
}

func (b *browser) identify(header http.Header, agent string) {
	header.Set("User-Agent", agent)
	if b.knowsPassword {
		header.Set("Authorization", editorCredentials)
	}
}

// open loads a page that must contain text.
func (b *browser) open(target, text string) error {
	p, err := b.fetch("document", http.MethodGet, target, nil, nil)
	if err != nil {
		return err
	}
	return b.show(p, text)
}

// show makes p the open page, and loads its files.
func (b *browser) show(p *page, text string) (err error) {
	if err := p.require(text); err != nil {
		return err
	}
	if p.root, err = html.Parse(bytes.NewReader(p.body)); err != nil {
		return err
	}
	b.page = p
	// Like a browser, load six files at a time, and continue after a failure.
	var files errgroup.Group
	files.SetLimit(6)
	for node := range p.root.Descendants() {
		if destination, reference := fileOf(node); reference != "" {
			files.Go(func() error { return b.loadFile(destination, reference) })
		}
	}
	return files.Wait()
}

// fileOf returns the style sheet, script or image that an element refers to, if any.
func fileOf(node *html.Node) (destination, reference string) {
	switch {
	case isElement(node, "link") && attribute(node, "rel") == "stylesheet":
		return "style", attribute(node, "href")
	case isElement(node, "script"):
		return "script", attribute(node, "src")
	case isElement(node, "img"):
		return "image", attribute(node, "src")
	}
	return "", ""
}

// loadFile loads a file of the open page, unless it is cached or belongs to another host.
func (b *browser) loadFile(destination, reference string) error {
	target, err := b.page.url.Parse(reference)
	if err != nil || target.Host != siteHost {
		return err
	}
	if _, ok := b.cached.Load(target.String()); ok {
		return nil
	}
	if _, err := b.fetch(destination, http.MethodGet, target.String(), nil, nil); err != nil {
		return err
	}
	b.cached.Store(target.String(), true)
	return nil
}

// frame loads a page of the site in a frame of the open page.
func (b *browser) frame(target string) error {
	p, err := b.fetch("iframe", http.MethodGet, target, nil, nil)
	if err != nil {
		return err
	}
	if strings.EqualFold(p.header.Get("X-Frame-Options"), "DENY") {
		return fmt.Errorf("X-Frame-Options forbids a frame with %s", target)
	}
	return nil
}

// submit posts a form of the open page, with its hidden fields and the given ones. The resulting page
// must contain text.
func (b *browser) submit(formID string, fields url.Values, text string) error {
	form := b.page.element("form", formID)
	if form == nil {
		return fmt.Errorf("%s lacks the form %s", b.page.url, formID)
	}
	for node := range form.Descendants() {
		isHidden := isElement(node, "input") && attribute(node, "type") == "hidden"
		if name := attribute(node, "name"); isHidden && !fields.Has(name) {
			fields.Set(name, attribute(node, "value"))
		}
	}
	action, err := b.page.url.Parse(attribute(form, "action"))
	if err != nil {
		return err
	}
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	p, err := b.fetch("document", http.MethodPost, action.String(), header, []byte(fields.Encode()))
	if err != nil {
		return err
	}
	return b.show(p, text)
}

func (p *page) contains(text string) bool { return bytes.Contains(p.body, []byte(text)) }

func (p *page) require(text string) error {
	if !p.contains(text) {
		return fmt.Errorf("%s lacks %q", p.url, text)
	}
	return nil
}

// asksForPassword reports whether a client would repeat the request with its credentials.
func (p *page) asksForPassword() bool {
	return p.status == http.StatusUnauthorized && strings.HasPrefix(p.header.Get("WWW-Authenticate"), "Basic")
}

// allowsScripts reports whether the page's policy has a source such as 'unsafe-eval' for scripts.
func (p *page) allowsScripts(source string) bool {
	directives := map[string]string{}
	for directive := range strings.SplitSeq(p.header.Get("Content-Security-Policy"), ";") {
		name, sources, _ := strings.Cut(strings.TrimSpace(directive), " ")
		directives[name] = sources
	}
	sources := cmp.Or(directives["script-src"], directives["default-src"])
	return sources == "" || strings.Contains(sources, source)
}

func (p *page) element(name, id string) *html.Node {
	for node := range p.root.Descendants() {
		if isElement(node, name) && attribute(node, "id") == id {
			return node
		}
	}
	return nil
}

func isElement(node *html.Node, name string) bool {
	return node.Type == html.ElementNode && node.Data == name
}

func attribute(node *html.Node, name string) string {
	for _, a := range node.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

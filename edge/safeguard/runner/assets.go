package runner

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
	"github.com/guardyn-edge/guardyn/edge/safeguard/shape"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// MaxAssets limits the scripts and styles that one run of a zone's list requests.
const MaxAssets = 24

// The faults of assets that a browser does not even request.
var (
	errMixedContent = errors.New("uses HTTP on an HTTPS page, so browsers block it")
	errPrivateHost  = errors.New("is at a private address, which visitors cannot reach")
)

// Asset is a script or style sheet that a page names.
type Asset struct {
	shape.Reference
	// Request has only the host and path if fault is set.
	Request traffic.Request
	fault   error
}

// String names the asset for a report. It has no query, and names no host outside the zone.
func (a *Asset) String() string {
	const longest = 100
	path, _, _ := strings.Cut(a.Request.Path, ";")
	return string(a.Kind) + " " + safetext.Shorten(safetext.Blank(path), longest)
}

// Key is the same for two assets that are the same file, or that have the same fault.
func (a *Asset) Key() string {
	if a.fault != nil {
		return a.fault.Error()
	}
	return a.Request.Host + a.Request.Path
}

// Cause returns the Cause with which a trial reports that visitors cannot load the asset.
func (a *Asset) Cause() string {
	return evidence.BackendCause(evidence.ClientErrors, "GET "+traffic.PathGroup(a.Request.Path))
}

// Assets returns the scripts and styles that a page names. It leaves out those of other zones, unless
// no browser can load them.
func (r *Runner) Assets(page *Response) (assets []Asset) {
	if page.Status/100 != 2 || mediaType(page.Header) != "text/html" {
		return nil
	}
	from := page.Request
	address := &url.URL{Scheme: Scheme(&from), Host: from.Host, Path: "/"}
	from.Method, from.Header = http.MethodGet, from.Header.Clone()
	from.Header.Set("Accept", "*/*")
	from.Header.Set("Referer", address.String())
	base, references := shape.References(page.Body)
	for _, step := range []string{from.Target(), base} {
		if next, err := address.Parse(step); err == nil {
			address = next
		}
	}
	const upgrade = "upgrade-insecure-requests"
	upgrades := strings.Contains(page.Header.Get("Content-Security-Policy"), upgrade) || bytes.Contains(page.Body, []byte(upgrade))
	for _, reference := range references {
		u, err := address.Parse(reference.URL)
		if err != nil {
			continue
		}
		if upgrades && u.Scheme == "http" {
			u.Scheme = Scheme(&from)
		}
		a := Asset{Reference: reference, Request: traffic.Request{Host: from.Host, Path: u.Path}, fault: faultOf(&from, u)}
		inZone := false
		if a.fault == nil {
			a.Request, inZone = r.follow(&from, u.String(), privacy.Asset)
		}
		isListed := slices.ContainsFunc(assets, func(other Asset) bool { return other.Key() == a.Key() })
		if (inZone || a.fault != nil) && !isListed {
			assets = append(assets, a)
		}
	}
	return assets
}

// faultOf returns why a browser cannot load u for a page, or nil.
func faultOf(page *traffic.Request, u *url.URL) error {
	switch {
	case traffic.IsInternalLink(nil, page.Host, u): // a public origin can serve scripts itself
		return errPrivateHost
	case u.Scheme == "http" && Scheme(page) == "https":
		return errMixedContent
	}
	return nil
}

// Load requests an asset, and evaluates the response as a browser does.
func (r *Runner) Load(ctx context.Context, a *Asset) Result {
	if a.fault != nil {
		return Result{Failure: a.fault}
	}
	response := r.Fetch(ctx, a.Request)
	if result := response.Works(); result != (Result{}) || response.Status/100 != 2 {
		return result
	}
	media := mediaType(response.Header)
	isScript := strings.HasSuffix(media, "javascript") || strings.HasSuffix(media, "ecmascript")
	needsType := a.Module || strings.EqualFold(response.Header.Get("X-Content-Type-Options"), "nosniff")
	switch {
	case media == "text/html":
		return Result{Failure: errors.New("returns an HTML page")}
	case media == "":
	case a.Kind == shape.Style && media != "text/css", a.Kind == shape.Script && needsType && !isScript:
		return Result{Failure: fmt.Errorf("has the type %.60s, so browsers ignore it", media)}
	}
	return Result{}
}

// Introduced reports whether before, the assets of the same page in another version, lacks a.
func (a *Asset) Introduced(before []Asset) bool {
	return !slices.ContainsFunc(before, func(old Asset) bool { return old.Key() == a.Key() })
}

func mediaType(h http.Header) string {
	media, _, _ := mime.ParseMediaType(h.Get("Content-Type")) // a bad parameter leaves the type usable
	return media
}

package site

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

// ParseStatus returns the normal form of a key of Config.ErrorPages.
func ParseStatus(status string) (string, error) {
	if !isValid(zone.LoadBalancer{ErrorPages: map[string]string{status: "any"}}) {
		return "", errors.New("the status must be three digits from 400 to 599")
	}
	return status, nil
}

// CheckErrorPage refuses a page that visitors would see as blank.
func CheckErrorPage(html string) error {
	if strings.TrimSpace(html) == "" {
		return errors.New("the page is empty; provide its HTML, or remove the error page")
	}
	return nil
}

func (w *writer) checkErrorPages(pages map[string]string, hasFiles bool) {
	for _, status := range slices.Sorted(maps.Keys(pages)) {
		err := CheckErrorPage(pages[status])
		if !hasFiles && balancer.IsErrorFile(pages[status]) {
			err = errors.New("the page is a file of the site's directory, but the site has none; provide its HTML, or remove the error page")
		}
		if err != nil {
			w.reject("error_pages", fmt.Errorf("status %.16s: %w", status, err))
		}
	}
}

// checkRanges reports the values that package zone refuses, in words that suit a form as well as a file.
func (w *writer) checkRanges(c *Config) {
	for row := range settings.Plain(settings.Site) {
		keyDiffersFromName := row.Name != ""
		if v := row.Of(c); keyDiffersFromName && !row.InRange(v) {
			w.reject(Whole, fmt.Errorf("the %s must be between %s and %s, got %v", row.Name, row.Min, row.Max, v))
		}
	}
}

// isValid reports whether a load balancer can have the options that are set in b.
func isValid(b zone.LoadBalancer) bool {
	b.Pools = []string{"any"}
	_, err := b.Normalize()
	return err == nil
}

// checkService refuses an authentication service that is given by the public URL of another site. Nodes
// refuse such a check, because the service would see it as a visit to itself. On another port than the
// usual ones, the name may lead straight to the service, so only a node can tell.
func (w *writer) checkService(origin, target string) error {
	o, _ := parseOrigin(origin) // the pool reports an invalid one
	if balancer.IsFastCGI(o) {
		return errors.New("PHP-FPM cannot be an authentication service; use an http or https URL")
	}
	host, _ := zone.ParseName(hostOf(o))
	service, isSite := Read(w.z, host)
	usualPort := strings.HasSuffix(o.Address, ":443") || strings.HasSuffix(o.Address, ":80")
	if !isSite || !usualPort || host == w.host {
		return nil
	}
	fix := "use the service's own address"
	if len(service.Origins) > 0 {
		fix += ", as in --forward-auth " + joinURL(service.Origins[0], target)
	}
	return fmt.Errorf("%s is a site of these nodes, which cannot tell the service behind it what the visitor has requested; %s", host, fix)
}

package site

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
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

func (w *writer) checkErrorPages(pages map[string]string) {
	for _, status := range slices.Sorted(maps.Keys(pages)) {
		if err := CheckErrorPage(pages[status]); err != nil {
			w.reject("error_pages", fmt.Errorf("status %.16s: %w", status, err))
		}
	}
}

// checkTimeouts reports the timeouts that package zone refuses, in words that suit a form as well as
// a file.
func (w *writer) checkTimeouts(t zone.ClientTimeouts) {
	check := func(name string, value zone.Duration, alone zone.ClientTimeouts) {
		if !isValid(zone.LoadBalancer{Timeouts: alone}) {
			w.reject(Whole, fmt.Errorf("the %s timeout must be between 1s and 1h, got %s", name, value))
		}
	}
	check("read", t.Read, zone.ClientTimeouts{Read: t.Read})
	check("write", t.Write, zone.ClientTimeouts{Write: t.Write})
}

// isValid reports whether a load balancer can have the options that are set in b.
func isValid(b zone.LoadBalancer) bool {
	b.Pools = []string{"any"}
	_, err := b.Normalize()
	return err == nil
}

package proxycache

import (
	"net/http"
	"net/url"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/zone"
)

// safe reports whether method is a safe method (RFC 9110 §9.2.1).
func safe(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

// invalidate evicts the target of a successful unsafe request, and same-host URLs in Location and
// Content-Location (RFC 9111 §4.4). It covers both http and https.
func (tx *Transaction) invalidate(h http.Header) {
	tx.invalidateTarget(tx.Request.Path, tx.Request.Query)
	for _, name := range [...]string{"Location", "Content-Location"} {
		for _, v := range h[name] {
			ref, err := url.Parse(v)
			if err != nil {
				continue
			}
			if ref.Host != "" {
				if host, err := zone.NormalizeHost(ref.Host); err != nil || host != tx.Request.Host {
					continue
				}
			}
			base := url.URL{Scheme: tx.Request.Scheme, Host: tx.Request.Host, Path: "/"}
			if self, err := base.Parse(tx.Request.Path); err == nil {
				base = *self
			}
			if t, err := requesttarget.Parse(base.ResolveReference(ref).RequestURI()); err == nil {
				tx.invalidateTarget(t.Path, t.Query)
			}
		}
	}
}

func (tx *Transaction) invalidateTarget(path, query string) {
	path = requesttarget.Fold(path)
	k := cache.Key{Zone: tx.Zone.Config.ID, Apex: tx.Zone.Config.Name, Host: tx.Request.Host, Path: path, Query: tx.Decision.Cache.Policy.Query.Of(query)}
	for _, k.Scheme = range [...]string{"http", "https"} {
		tx.Config.Store.Invalidate(&k)
	}
}

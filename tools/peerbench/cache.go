package main

import (
	"fmt"
	"net"
	"strings"
)

// The zone and host whose origin responses are cacheable.
const (
	cachedZone = "cached.test"
	cachedHost = "www." + cachedZone
)

// cacheRow sets up the benchmark for a cached 1 KiB response over keep-alive connections.
func (b *bench) cacheRow() (row, error) {
	return b.hitRow(row{title: "cached 1 KiB, HTTP/1.1", load: b.wrk}, "http")
}

func (b *bench) http2CacheRow() (row, error) {
	return b.hitRow(row{title: "cached 1 KiB, HTTP/2", load: b.saturate("-c16", "-m4")}, "https")
}

// hitRow is like httpRow, and checks that every server responds from its cache.
func (b *bench) hitRow(r row, scheme string) (row, error) {
	r, err := b.httpRow(r, scheme, cachedHost, b.caches(scheme == "https"))
	if err != nil {
		return row{}, err
	}
	for _, s := range r.servers {
		if err := cached(scheme, s); err != nil {
			return row{}, fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return r, nil
}

// cached checks that s serves from its cache. The origin sets a unique X-At header on every
// response, so two requests must return the same value.
func cached(scheme string, s server) error {
	first, _, err := fetch(scheme, s)
	if err != nil {
		return err
	}
	second, _, err := fetch(scheme, s)
	if err != nil {
		return err
	}
	if at := first.Header.Get("X-At"); at == "" || second.Header.Get("X-At") != at {
		return fmt.Errorf("the response was not cached: %v, then %v", first.Header, second.Header)
	}
	return nil
}

// caches returns the caching proxies to compare against.
func (b *bench) caches(inTLS bool) []peer {
	peers := []peer{
		{"nginx proxy_cache", "nginx", []string{"-e", "stderr", "-c"}, func(host, port string) string { return b.nginxCache(host, port, inTLS) }},
		{"HAProxy cache", "haproxy", []string{"-db", "-f"}, func(host, port string) string { return b.haproxyCache(host, port, inTLS) }},
	}
	if inTLS { // Varnish has no TLS listener
		return peers
	}
	return append(peers,
		peer{"Varnish", "varnishd", []string{"-F", "-j", "none", "-n", b.dir + "/varnish", "-s", "malloc,64m", "-a", addrArgument, "-f"}, b.varnishConfig})
}

// cachedOrigin returns an nginx server block that sends cacheable responses with a unique X-At
// header.
func cachedOrigin(listen string) string {
	return fmt.Sprintf(`    server {
        listen %s;
        server_name %s;
        keepalive_requests 1000000000;
        location / { add_header Cache-Control "public, max-age=3600"; add_header X-At "$msec $request_id"; return 200 "%s"; }
    }
`, listen, cachedHost, body)
}

func (b *bench) nginxCache(host, port string, inTLS bool) string {
	plain := b.nginxConfig(host, port, inTLS)
	plain = strings.Replace(plain, "    upstream origin {", fmt.Sprintf("    proxy_cache_path %s/nginx-cache%s keys_zone=c:10m;\n    upstream origin {", b.dir, port), 1)
	return strings.Replace(plain, "            proxy_pass http://origin;", "            proxy_cache c;\n            proxy_pass http://origin;", 1)
}

func (b *bench) haproxyCache(host, port string, inTLS bool) string {
	plain := b.haproxyConfig(host, port, inTLS)
	plain = strings.Replace(plain, "frontend front\n", "cache c\n    total-max-size 64\n    max-age 3600\nfrontend front\n", 1)
	return strings.Replace(plain, "    default_backend origin\n", "    http-request cache-use c\n    http-response cache-store c\n    default_backend origin\n", 1)
}

func (b *bench) varnishConfig(string, string) string {
	host, port, _ := net.SplitHostPort(b.origin)
	return fmt.Sprintf("vcl 4.1;\nbackend default { .host = %q; .port = %q; }\n", host, port)
}

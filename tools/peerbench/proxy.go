package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// body is the origin's 1 KiB response body.
var body = strings.Repeat("0123456789abcdef", 64)

// page returns the origin's response body for host.
func page(host string) string {
	switch host {
	case largeHost:
		return strings.Repeat(body, 1024)
	case largeFileHost:
		return strings.Repeat(body, largeFileSize/len(body)+1)[:largeFileSize]
	}
	return body
}

// startOrigin runs nginx as the origin, because it uses less CPU than the servers under test.
func (b *bench) startOrigin() error {
	program, err := b.find("nginx")
	if err != nil {
		return fmt.Errorf("the origin: nginx is %w", err)
	}
	if b.origin, err = freeAddr(); err != nil {
		return err
	}
	if b.h2c, err = freeAddr(); err != nil {
		return err
	}
	if err := os.WriteFile(b.dir+"/huge", make([]byte, 16<<20), 0o644); err != nil {
		return err
	}
	file := b.dir + "/origin.conf"
	text := b.nginxMain("origin") + fmt.Sprintf(`    server {
        listen %s;
        keepalive_requests 1000000000;
        location / { return 200 "%s"; }
        location /page/ { root %[4]s; add_header Cache-Control no-store; }
    }
    server {
        listen %[1]s;
        server_name %[3]s;
        keepalive_requests 1000000000;
        sendfile on;
        location / { root %s; add_header Cache-Control no-store; try_files /large =404; }
    }
%s}
`, b.origin, body, largeHost, b.dir, cachedOrigin(b.origin)+b.h2cOrigin())
	if err := cmp.Or(os.WriteFile(file, []byte(text), 0o644), os.WriteFile(b.dir+"/large", []byte(page(largeHost)), 0o644)); err != nil {
		return err
	}
	b.nginx, err = b.launch("origin", nil, program, "-e", "stderr", "-c", file)
	if err != nil {
		return err
	}
	return b.nginx.Await(func() error { return statusOK("http://" + b.origin) })
}

// httpRow starts the peers and checks that they and the node return the origin's page for host.
func (b *bench) httpRow(r row, scheme, host string, peers []peer) (row, error) {
	node := server{name: "this node", addr: b.http, host: host, process: b.node}
	if scheme == "https" {
		node.addr = b.https
	}
	r.servers = append(r.servers, node)
	if err := b.startPeers(&r, peers, func(s server) error { return answersHTTP(scheme, s) }); err != nil {
		return row{}, err
	}
	return r, sameHTTP(scheme, r.servers)
}

// proxyRow sets up the benchmark that proxies 1 KiB with keep-alive on both sides.
func (b *bench) proxyRow() (row, error) {
	return b.httpRow(row{title: "proxied 1 KiB, HTTP/1.1", load: b.wrk}, "http", plainHost, b.proxies(false))
}

// latencyRow is like proxyRow at a fixed rate of half the node's capacity, which it measures first.
func (b *bench) latencyRow() (row, error) {
	r, err := b.proxyRow()
	if err != nil {
		return row{}, err
	}
	r.calibrated = true
	capacity, err := b.wrk(r.servers[0])
	r.title, r.load = fmt.Sprintf("proxied 1 KiB at %.0f/s", capacity.perSecond/2), b.paced(capacity.perSecond/2)
	return r, err
}

// lightRow is like proxyRow at a rate at which most requests arrive alone.
func (b *bench) lightRow() (row, error) {
	return b.httpRow(row{title: "proxied 1 KiB at 800/s", load: b.paced(800)}, "http", plainHost, b.proxies(false))
}

// tlsRow is like proxyRow with TLS between the client and the proxy.
func (b *bench) tlsRow() (row, error) {
	r := row{title: "proxied 1 KiB, HTTP/1.1 over TLS", load: b.saturate("--h1", "-c64")}
	return b.httpRow(r, "https", plainHost, b.proxies(true))
}

// http2Row is like tlsRow with 16 HTTP/2 connections of 4 streams each.
func (b *bench) http2Row() (row, error) {
	r := row{title: "proxied 1 KiB, HTTP/2", load: b.saturate("-c16", "-m4")}
	return b.httpRow(r, "https", plainHost, b.proxies(true))
}

// fixedTLSRow is like tlsRow at a moderate rate, at which threads sleep between requests.
func (b *bench) fixedTLSRow() (row, error) {
	r := row{title: "proxied 1 KiB at 3200/s, TLS", load: b.moderate("--h1")}
	return b.httpRow(r, "https", plainHost, b.proxies(true))
}

// fixedHTTP2Row is like fixedTLSRow over HTTP/2.
func (b *bench) fixedHTTP2Row() (row, error) {
	r := row{title: "proxied 1 KiB at 3200/s, HTTP/2", load: b.moderate("-m4")}
	return b.httpRow(r, "https", plainHost, b.proxies(true))
}

func (b *bench) largeRow() (row, error) {
	return b.httpRow(row{title: "proxied 1 MiB, HTTP/1.1", load: b.wrk}, "http", largeHost, b.proxies(false))
}

func (b *bench) http2LargeRow() (row, error) {
	r := row{title: "proxied 1 MiB, HTTP/2", load: b.saturate("-c16", "-m4")}
	return b.httpRow(r, "https", largeHost, only("nginx", b.proxies(true)))
}

// handshakeRow opens 250 connections per second, each with a full TLS handshake and one request.
func (b *bench) handshakeRow() (row, error) {
	n := strconv.Itoa(250 * int(b.length.Seconds()))
	r := row{title: "new TLS connection", load: b.h2load("https", "--h1", "-r1", "--rate-period=4ms", "-c", n, "-n", n)}
	return b.httpRow(r, "https", plainHost, b.proxies(true))
}

// rulesRow compares the node with and without 100 rules and a list of 100,000 addresses.
func (b *bench) rulesRow() (row, error) {
	r := row{title: "proxied 1 KiB, 100 rules and list", load: b.wrk, servers: []server{
		{name: "with rules", addr: b.http, host: rulesHost, process: b.node},
		{name: "without", addr: b.http, host: plainHost, process: b.node},
	}}
	return r, sameHTTP("http", r.servers)
}

// functionRow compares generating a page in a function with proxying it from nginx. The proxied
// result includes nginx's CPU time, so both measure the full cost of a response.
func (b *bench) functionRow() (row, error) {
	r := row{title: "1 KiB by a function", load: b.wrk, servers: []server{
		{name: "function", addr: b.http, host: calledHost, process: b.node},
		{name: "origin behind it", addr: b.http, host: plainHost, process: b.node, behind: b.nginx},
	}}
	return r, sameHTTP("http", r.servers)
}

// proxies returns the reverse proxies to compare against.
func (b *bench) proxies(inTLS bool) []peer {
	return []peer{
		{"nginx", "nginx", []string{"-e", "stderr", "-c"}, func(host, port string) string { return b.nginxConfig(host, port, inTLS) }},
		{"HAProxy", "haproxy", []string{"-db", "-f"}, func(host, port string) string { return b.haproxyConfig(host, port, inTLS) }},
		{"Caddy", "caddy", []string{"run", "--adapter", "caddyfile", "--config"}, func(host, port string) string { return b.caddyConfig(host, port, inTLS) }},
	}
}

// only returns the peers that run a program.
func only(program string, peers []peer) []peer {
	return slices.DeleteFunc(peers, func(p peer) bool { return p.program != program })
}

// nginxMain returns the start of an nginx configuration, leaving the http block open. name
// distinguishes each instance's PID file.
func (b *bench) nginxMain(name string) string {
	user := ""
	if os.Geteuid() == 0 {
		user = "user root;\n"
	}
	return user + fmt.Sprintf(`daemon off;
pid %[1]s/%[3]s.pid;
worker_processes %[2]s;
worker_rlimit_nofile 16384;
events { worker_connections 8192; }
http {
    default_type %[4]s;
    client_max_body_size 0;
    access_log off;
    client_body_temp_path %[1]s/body;
    proxy_temp_path %[1]s/proxy;
    fastcgi_temp_path %[1]s/fastcgi;
    uwsgi_temp_path %[1]s/uwsgi;
    scgi_temp_path %[1]s/scgi;
`, b.dir, workers, name, contentType)
}

func (b *bench) nginxConfig(host, port string, inTLS bool) string {
	listen := fmt.Sprintf("listen %s:%s reuseport;", host, port)
	if inTLS {
		listen = fmt.Sprintf("listen %s:%s ssl http2 reuseport; ssl_certificate %s; ssl_certificate_key %s; ssl_protocols TLSv1.2 TLSv1.3;",
			host, port, b.certFile(), b.keyFile())
	}
	return b.nginxMain("nginx"+port) + fmt.Sprintf(`    upstream origin {
        server %s;
        keepalive 128;
        keepalive_requests 1000000000;
    }
    server {
        %s
        keepalive_requests 1000000000;
        location / {
            proxy_pass http://origin;
            proxy_http_version 1.1;
            proxy_set_header Connection "";
            proxy_set_header Host $host;
            proxy_set_header X-Forwarded-For $remote_addr;
            proxy_set_header X-Forwarded-Proto $scheme;
        }
    }
}
`, b.origin, listen)
}

func (b *bench) haproxyConfig(host, port string, inTLS bool) string {
	bind := fmt.Sprintf("bind %s:%s", host, port)
	if inTLS {
		bind += " ssl crt " + b.pemFile() + " alpn h2,http/1.1"
	}
	return fmt.Sprintf(`global
    nbthread %s
    maxconn 4096
defaults
    mode http
    timeout connect 5s
    timeout client 60s
    timeout server 60s
    timeout http-request 10s
    option forwardfor
    http-reuse always
frontend front
    %s
    default_backend origin
backend origin
    server origin %s
`, workers, bind, b.origin)
}

func (b *bench) caddyConfig(host, port string, inTLS bool) string {
	site, cert := "http://:"+port, ""
	if inTLS {
		site, cert = "https://"+plainHost+":"+port, fmt.Sprintf("\ttls %s %s\n", b.certFile(), b.keyFile())
	}
	return fmt.Sprintf("{\n\tadmin off\n\tauto_https off\n}\n%s {\n\tbind %s\n%s\treverse_proxy %s {\n\t\ttransport http {\n"+
		"\t\t\tkeepalive_idle_conns_per_host 128\n\t\t}\n\t}\n}\n", site, host, cert, b.origin)
}

func (b *bench) certFile() string { return b.dir + "/cert.pem" }
func (b *bench) keyFile() string  { return b.dir + "/key.pem" }

// pemFile returns the path of the combined certificate and key file.
func (b *bench) pemFile() string { return b.dir + "/both.pem" }

// fetch sends the same request as the load generators.
func fetch(scheme string, s server) (*http.Response, []byte, error) {
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true, DisableCompression: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", s.addr)
		},
		// The certificate was made for this run.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"http/1.1"}}, //nolint:gosec // on loopback
	}}
	req, err := http.NewRequest(http.MethodGet, scheme+"://"+s.host+s.path(), nil)
	if err != nil {
		return nil, nil, err
	}
	addBrowserHeaders(req.Header)
	if s.authorization != "" {
		req.Header.Set("Authorization", s.authorization)
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(io.LimitReader(resp.Body, largeFileSize))
	return resp, got, err
}

// answersHTTP checks that s returns the origin's page.
func answersHTTP(scheme string, s server) error {
	resp, got, err := fetch(scheme, s)
	switch {
	case err != nil:
		return err
	case resp.StatusCode != http.StatusOK:
		return errors.New(resp.Status)
	case string(got) != page(s.host):
		return fmt.Errorf("the %d-byte body differs from the origin's", len(got))
	case resp.Header.Get("Content-Type") != contentType || resp.ContentLength != int64(len(got)):
		return fmt.Errorf("the response headers differ from the origin's: %v", resp.Header)
	}
	return nil
}

// sameHTTP checks that every server returns the origin's body, content type and length.
func sameHTTP(scheme string, servers []server) error {
	for _, s := range servers {
		if err := answersHTTP(scheme, s); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

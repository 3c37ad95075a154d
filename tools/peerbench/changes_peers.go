package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/template"

	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// A reloadingPeer takes a change as a new configuration file.
type reloadingPeer struct {
	name, program string
	file, config  string // the file's name, and its template over peerSites
	// In start and reload, FILE stands for the file's path and ADDRESS for the listen address.
	start  string
	reload string    // the arguments of the command that follows an edit, if any
	signal os.Signal // is sent after that command, unless it is nil
}

var reloadingPeers = []reloadingPeer{
	{name: "nginx", program: "nginx", file: "nginx.conf", config: nginxSites, start: "-e stderr -c FILE", reload: "-e stderr -c FILE -s reload"},
	// These are the two steps of its systemd unit. The master hands the listeners to the new worker.
	{name: "HAProxy", program: "haproxy", file: "haproxy.cfg", config: haproxySites, start: "-W -db -f FILE", reload: "-c -q -f FILE", signal: syscall.SIGUSR2},
	{name: "Caddy", program: "caddy", file: "Caddyfile", config: caddySites, start: "run --config FILE", reload: "reload --config FILE"},
	// It watches the file. By default, it would apply only one change in two seconds.
	{
		name: "Traefik", program: "traefik", file: "sites.yaml", config: traefikSites,
		start: "--entrypoints.web.address=ADDRESS --providers.file.filename=FILE --providers.providersthrottleduration=0s " +
			"--global.checknewversion=false --global.sendanonymoususage=false",
	},
}

// peerSites is the input of the templates.
type peerSites struct {
	Sites                              []peerSite
	TLS                                bool
	Scheme, Port, Admin, Origin        string
	Certificates, NginxMain, HeaderKey string
}

type peerSite struct{ Host, Revision, PEM string }

const nginxSites = `{{.NginxMain}}
server_names_hash_max_size 65536;
server_names_hash_bucket_size 128;
keepalive_requests 1000000000;
ssl_protocols TLSv1.2 TLSv1.3;
upstream origin { server {{.Origin}}; keepalive 128; }
map $http_upgrade $connection_upgrade { default upgrade; "" ""; }
proxy_http_version 1.1;
proxy_read_timeout 1h;
proxy_set_header Host $host;
proxy_set_header Upgrade $http_upgrade;
proxy_set_header Connection $connection_upgrade;
{{range .Sites}}server {
    listen 127.0.0.1:{{$.Port}}{{if $.TLS}} ssl; ssl_certificate {{.PEM}}; ssl_certificate_key {{.PEM}}{{end}};
    server_name {{.Host}};
    location / { proxy_pass http://origin; add_header {{$.HeaderKey}} {{.Revision}}; }
}
{{end}}}
`

// With idle-close-on-response, an old worker does not close a connection under a client's next request.
const haproxySites = `global
    maxconn 4096
defaults
    mode http
    option idle-close-on-response
    timeout connect 5s
    timeout client 1h
    timeout server 1h
frontend front
    bind 127.0.0.1:{{.Port}}{{if .TLS}} ssl crt {{.Certificates}}{{end}}
    use_backend %[req.hdr(host),lower]
{{range .Sites}}backend {{.Host}}
    http-response set-header {{$.HeaderKey}} {{.Revision}}
    server origin {{$.Origin}}
{{end}}`

// Without stream_close_delay, a reload closes every WebSocket at once.
const caddySites = `{
	admin {{.Admin}}
	auto_https off
	default_bind 127.0.0.1
}
{{range .Sites}}{{$.Scheme}}://{{.Host}}:{{$.Port}} {
	{{if $.TLS}}tls {{.PEM}} {{.PEM}}{{end}}
	header {{$.HeaderKey}} {{.Revision}}
	reverse_proxy {{$.Origin}} {
		stream_close_delay 5m
	}
}
{{end}}`

const traefikSites = `http:
  services:
    origin: {loadBalancer: {servers: [url: "http://{{.Origin}}"]}}
  routers:{{range $i, $s := .Sites}}
    site{{$i}}: {rule: 'Host("{{.Host}}")', service: origin, middlewares: [site{{$i}}]{{if $.TLS}}, tls: {}{{end}} }{{end}}
  middlewares:{{range $i, $s := .Sites}}
    site{{$i}}: {headers: {customResponseHeaders: { {{$.HeaderKey}}: {{.Revision}} } } }{{end}}
{{if .TLS}}tls:
  certificates:{{range .Sites}}
    - {certFile: "{{.PEM}}", keyFile: "{{.PEM}}"}{{end}}
{{end}}`

// preparePeer chooses the addresses and writes the certificates.
func (r *changeRun) preparePeer() (s peerSites, err error) {
	s = peerSites{
		TLS: r.tls, Scheme: r.scheme(), Origin: r.origin, HeaderKey: revisionHeader,
		Certificates: filepath.Join(r.dir, "certificates"), NginxMain: r.nginxMain("nginx"),
	}
	r.fronts = make([]string, 1)
	for _, addr := range []*string{&r.fronts[0], &s.Admin} {
		if *addr, err = freeAddr(); err != nil {
			return s, err
		}
	}
	_, s.Port, _ = net.SplitHostPort(r.fronts[0])
	if err := os.Mkdir(s.Certificates, 0o700); err != nil {
		return s, err
	}
	for i := range r.sites {
		site := peerSite{Host: r.siteHost(i), Revision: revisionText(0), PEM: filepath.Join(s.Certificates, r.siteHost(i)+".pem")}
		s.Sites = append(s.Sites, site)
		if !r.tls {
			continue
		}
		pair := testcert.SelfSigned(site.Host)
		if err := os.WriteFile(site.PEM, slices.Concat(pair.CertPEM, pair.KeyPEM), 0o600); err != nil {
			return s, err
		}
	}
	return s, nil
}

// starter returns a function that starts the program at path. Writing its configuration is not timed.
func (p reloadingPeer) starter(path string) starter {
	config := template.Must(template.New(p.name).Parse(p.config))
	return func(r *changeRun) ([]editMethod, error) {
		sites, err := r.preparePeer()
		if err != nil {
			return nil, err
		}
		live, draft := filepath.Join(r.dir, p.file), filepath.Join(r.dir, "draft")
		write := func(file string, revision int) error {
			sites.Sites[0].Revision = revisionText(revision)
			var text strings.Builder
			if err := config.Execute(&text, sites); err != nil {
				return err
			}
			return os.WriteFile(file, []byte(text.String()), 0o600)
		}
		if err := write(live, 0); err != nil {
			return nil, err
		}
		expand := strings.NewReplacer("FILE", live, "ADDRESS", r.fronts[0]).Replace
		running, err := r.launch(p.name, r.home(), path, strings.Fields(expand(p.start))...)
		if err != nil {
			return nil, err
		}
		reload := func(int) error {
			if err := os.Rename(draft, live); err != nil || p.reload == "" {
				return err
			}
			command := testproc.Command(path, r.home(), strings.Fields(expand(p.reload))...)
			if out, err := command.CombinedOutput(); err != nil {
				return fmt.Errorf("reload: %w\n%s", err, out)
			}
			if p.signal == nil {
				return nil
			}
			return running.Cmd.Process.Signal(p.signal)
		}
		prepare := func(revision int) error { return write(draft, revision) }
		return []editMethod{{name: p.name, prepare: prepare, publish: reload}}, nil
	}
}

package composed

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/fcgi"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/web"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	apex     = "example.com"
	www      = "www." + apex
	app      = "app.int." + apex
	wildcard = "*.int." + apex

	nodeIP     = "192.0.2.1"
	strangerIP = "203.0.113.9"
	officeIP   = "192.0.2.77"
	// The strict authentication service admits everyone only at laxPath, and the lax one at any path.
	strictService = "198.51.100.201"
	laxService    = "198.51.100.202"
	phpIP         = "198.51.100.203"
	laxPath       = "/ping"

	backends = 24 // the number of origins, and of directories
)

var (
	visitedPaths = []string{"/", "/admin", "/admin.html", "/admin/a", "/docs/a", "/docs/admin/a", "/en/a", "/index.php/admin"}
	storedFiles  = []string{"/index.html", "/admin.html", "/admin/a", "/docs/a", "/a", "/index.php"}
	originRange  = []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}
)

func originIP(n int) string { return fmt.Sprint("198.51.100.", n+1) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A marker identifies a resource. The same content on another host is another resource.
type marker struct{ host, body string }

// A node is the real proxy with its backends, and a stranger's connection to it.
type node struct {
	view      atomic.Pointer[edge.View]
	root      string // of the sites' directories
	conn      net.Conn
	responses *bufio.Reader
}

func startNode(t *testing.T) *node {
	n := &node{root: t.TempDir()}
	wires := memnet.New(64 << 10)
	servers := []string{strictService, laxService}
	for i := range backends {
		servers = append(servers, originIP(i))
		n.writeDirectory(t, i)
	}
	for _, ip := range servers {
		server := &http.Server{Handler: backendAt(ip)}
		go server.Serve(must(wires.Host(ip).Listen(ip + ":80")))
		t.Cleanup(func() { server.Close() })
	}
	fpm := must(wires.Host(phpIP).Listen(phpIP + ":9000"))
	go fcgi.Serve(fpm, http.HandlerFunc(runPHP))
	t.Cleanup(func() { fpm.Close() })
	files := staticfiles.Config{Roots: []string{n.root}, Permit: func(_, _, _ string) error { return nil }}
	proxy := web.NewServer(web.Config{View: n.view.Load, AllowedOrigins: originRange, Files: staticfiles.New(files)})
	proxy.Adopt(must(wires.Host(nodeIP).Listen(nodeIP+":80")), nil)
	ctx, stop := context.WithCancel(network.NewContext(context.Background(), wires.Host(nodeIP)))
	stopped := make(chan error)
	go func() { stopped <- proxy.Serve(ctx) }()
	n.conn = must(wires.Host(strangerIP).DialContext(ctx, "tcp", nodeIP+":80"))
	n.responses = bufio.NewReader(n.conn)
	t.Cleanup(func() {
		n.conn.Close()
		stop()
		<-stopped
	})
	return n
}

func (n *node) directory(i int) string { return filepath.Join(n.root, fmt.Sprint(i)) }

func (n *node) writeDirectory(t *testing.T, i int) {
	for _, name := range storedFiles {
		path := n.directory(i) + name
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, fmt.Append(nil, "file ", i, name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func backendAt(ip string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if ip == strictService && r.URL.Path != laxPath {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "text/plain")
		io.WriteString(w, ip+" "+r.Host+r.URL.Path)
	}
}

// runPHP is an application with a resource for each path, in which /index.php/admin is /admin.
func runPHP(w http.ResponseWriter, r *http.Request) {
	root := filepath.Base(fcgi.ProcessEnv(r)["DOCUMENT_ROOT"])
	io.WriteString(w, "php "+root+strings.TrimPrefix(r.URL.Path, "/index.php"))
}

// validate returns the problems for which a control plane would not publish z.
func validate(z *zone.Zone) error {
	in := snapshot.Input{Zones: []snapshot.ZoneInput{{Zone: z}}, AllowedOrigins: originRange, Now: time.Now()}
	_, _, err := snapshot.Build(in, snapshot.Meta{Version: 1, CreatedAt: in.Now})
	return err
}

// visit returns what the stranger gets from z. Their headers claim an address of the office.
func (n *node) visit(z *zone.Zone) map[marker]bool {
	n.view.Store(must(edge.Compile(n.view.Load(), must(snapshot.Of(z)), 1, edge.Options{})))
	pace()
	got := map[marker]bool{}
	for _, host := range []string{www, app} {
		var requests strings.Builder
		for _, path := range visitedPaths {
			fmt.Fprintf(&requests, "GET %s HTTP/1.1\r\nHost: %s\r\nX-Real-IP: %s\r\n\r\n", path, host, officeIP)
		}
		must(io.WriteString(n.conn, requests.String()))
		for _, path := range visitedPaths {
			response := must(http.ReadResponse(n.responses, nil))
			body := must(io.ReadAll(response.Body))
			if bytes.HasPrefix(body, []byte("function")) { // like an origin, it has a resource for each path
				body = append(body, path...)
			}
			switch status := response.StatusCode; {
			case status == http.StatusOK:
				got[marker{host, string(body)}] = true
			case status > http.StatusNotFound: // a failing node would seem to protect everything
				panic(fmt.Sprintf("%s responds with %d: %s", host, status, body))
			}
		}
	}
	return got
}

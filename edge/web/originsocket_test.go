package web

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/guardyn-edge/guardyn/edge/health"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestSocketOriginNeedsAGrant(t *testing.T) {
	dir := t.TempDir()
	socket := filepath.Join(dir, "s")
	l, err := net.Listen("unix", socket)
	noError(t, err)
	server := &http.Server{Protocols: new(http.Protocols), ErrorLog: silent}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Host) })
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go server.Serve(l)
	defer server.Close()

	for _, s := range []zone.Scheme{zone.SchemeHTTP, zone.SchemeH2C} {
		owners := new(fair.Owners)
		gate := origingrant.NewGate(owners)
		files := staticfiles.New(staticfiles.Config{Roots: []string{dir}, Permit: func(id, name, resolved string) error {
			return origingrant.CheckDirectory(gate, zone.ID(id), name, resolved)
		}})
		n := startNode(t, func(c *Config) { c.AllowedOrigins, c.OriginGrants, c.Files = nil, gate, files })
		z := site("unix:"+socket, scheme(s))
		n.publish(z)
		owners.Set(z.ID, "shop")
		ctx := origingrant.ForZone(staticfiles.NewContext(origingrant.NewContext(t.Context(), gate), files), z.ID)
		target := health.Target{Scheme: s, Address: "unix:" + socket, Host: "www.example.com"}
		moveZone := func() {
			owners.Set(z.ID, "blog")
			gate.OwnerChanged(z.ID)
		}
		// Each refusal follows a request that has left a connection in the pool.
		for _, step := range []struct {
			name   string
			change func()
			works  bool
		}{
			{"one workspace", func() {}, true},
			{"a second workspace", func() { origingrant.SetNeedsGrant(gate, true) }, false},
			{"the directory is granted", func() { origingrant.Load(gate, map[string]string{dir: "shop"}) }, true},
			{"the socket is granted to another", func() { origingrant.Load(gate, map[string]string{dir: "shop", socket: "blog"}) }, false},
			{"the socket is granted", func() { origingrant.Load(gate, map[string]string{socket: "shop"}) }, true},
			{"the zone is another workspace's", moveZone, false},
		} {
			step.change()
			got, checkErr := n.get("/"), health.NewClient(health.ClientConfig{}).Check(ctx, new(zone.HealthCheck), target)
			if (got.body == "www.example.com") != step.works || (checkErr == nil) != step.works {
				t.Errorf("%s, %s: got %d, and health check %v", s, step.name, got.status, checkErr)
			}
		}
	}
}

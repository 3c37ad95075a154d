package fleettest_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// fileDirectories are below the root of a fileFleet. The index page of each holds its path.
var fileDirectories = []string{"/intranet", "/shop", "/shop/v1", "/www", "/www/blog"}

// fileFleet has one node that serves files, and begins with one workspace, Acme.
type fileFleet struct {
	*rig.Fleet
	t    *testing.T
	root string
}

func runFileFleet(t *testing.T, test func(*fileFleet)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fileFleet{t: t, root: t.TempDir()}
		f.Fleet = rig.NewFleet(t, 1, rig.WithNodes(func(c *edgehost.EdgeConfig) { c.AllowedFiles = []string{f.root} }))
		for _, dir := range fileDirectories {
			f.Must(nil, os.Mkdir(f.root+dir, 0o700))
			f.Must(nil, os.WriteFile(f.root+dir+"/index.html", []byte(dir), 0o600))
		}
		test(f)
	})
}

func (f *fileFleet) link(name, target string) {
	f.Must(nil, os.RemoveAll(f.root+name))
	f.Must(nil, os.Symlink(f.root+target, f.root+name))
}

// addSite saves a zone of Acme whose apex serves dir.
func (f *fileFleet) addSite(name, dir string) {
	f.Must(f.API.CreateZone(f.t.Context(), client.NewZone{Name: name}))
	f.Must(f.API.AddRecord(f.t.Context(), name, client.RecordEdit{Name: "@", Type: "A", Content: "192.0.2.1", Proxied: true}))
	f.setDirectory(name, dir)
}

func (f *fileFleet) setDirectory(name, dir string) {
	site := zone.LoadBalancer{Files: &zone.Files{Directory: f.root + dir}}
	_, _, err := f.API.PutLoadBalancer(f.t.Context(), name, "@", site, client.WriteOptions{})
	f.Must(nil, err)
}

func (f *fileFleet) addWorkspace(name string) {
	f.Must(f.API.CreateWorkspace(f.t.Context(), client.NewWorkspace{Name: name, Plan: "standard"}))
}

func (f *fileFleet) grant(dir string, workspaces ...string) {
	f.Must(f.API.GrantOrigins(f.t.Context(), client.NewOriginGrant{Range: f.root + dir, Workspaces: workspaces, AcceptDisruption: true}))
}

func (f *fileFleet) revoke(dir, workspace string) {
	f.Must(f.API.RevokeOrigins(f.t.Context(), client.OriginRevocation{Range: f.root + dir, Workspace: workspace}))
}

func (f *fileFleet) grants() []client.OriginGrant {
	all, err := f.API.OriginGrants(f.t.Context())
	f.Must(nil, err)
	return slices.Concat(all.Grants, all.Inherited)
}

// transfer reports whether the zone has moved. Only a missing grant may prevent that.
func (f *fileFleet) transfer(name, workspace string) bool {
	_, err := f.API.TransferZone(f.t.Context(), name, client.Transfer{To: workspace})
	if err != nil && !strings.Contains(fmt.Sprintf("%#v", err), "directory_not_granted") {
		f.t.Fatal(err)
	}
	return err == nil
}

func (f *fileFleet) wantTransfer(name, workspace string, want bool) {
	f.t.Helper()
	if got := f.transfer(name, workspace); got != want {
		f.t.Fatalf("transfer of %s to %s: moved=%t, want %t", name, workspace, got, want)
	}
}

func (f *fileFleet) rollBack(version uint64) {
	f.Must(f.API.Rollback(f.t.Context(), client.RollbackRequest{Version: version, AcceptDisruption: true}))
}

// served returns the directory that each site serves once the node is up to date, or "" for none.
func (f *fileFleet) served(names ...string) map[string]string {
	time.Sleep(3 * time.Second)
	all := map[string]string{}
	for _, name := range names {
		resp, body, err := f.Nodes[0].Request("http://" + name + "/")
		f.Must(nil, err)
		if resp.StatusCode == http.StatusOK {
			all[name] = body
		} else if resp.StatusCode != http.StatusServiceUnavailable {
			f.t.Fatalf("%s: status %d", name, resp.StatusCode)
		}
	}
	return all
}

func (f *fileFleet) want(when, name, dir string) {
	f.t.Helper()
	if got := f.served(name)[name]; got != dir {
		f.t.Fatalf("%s: %s serves %q, want %q", when, name, got, dir)
	}
}

func TestDirectoryRevocationOpensNoLink(t *testing.T) {
	runFileFleet(t, func(f *fileFleet) {
		f.link("/shop/current", "/shop/v1")
		f.addSite("intranet.example", "/intranet")
		f.addSite("shop.example", "/shop/current")
		f.Publish()
		f.addWorkspace("Shop")
		f.grant("/shop", "Acme", "Shop")
		f.wantTransfer("shop.example", "Shop", true)
		f.revoke("/shop", "Acme")
		f.want("granted", "shop.example", "/shop/v1")
		f.link("/shop/current", "/intranet")
		f.want("linked out of the grant", "shop.example", "")
		f.revoke("/shop", "Shop")
		f.want("revoked", "shop.example", "")
		f.want("revoked", "intranet.example", "/intranet")
	})
}

func TestDirectoryGrantsRestrictTransfers(t *testing.T) {
	runFileFleet(t, func(f *fileFleet) {
		f.addWorkspace("Shop")
		f.grant("/shop", "Acme")
		f.grant("/www", "Acme", "Shop")
		f.addSite("shop.example", "/shop")
		f.wantTransfer("shop.example", "Shop", false)
		f.Publish()
		f.setDirectory("shop.example", "/www")
		f.wantTransfer("shop.example", "Shop", false) // the published site still needs /shop
		f.Publish()
		f.wantTransfer("shop.example", "Shop", true)
		f.want("transferred", "shop.example", "/www")
	})
}

func TestDirectoryOfAnotherSiteStaysBehindInATransfer(t *testing.T) {
	runFileFleet(t, func(f *fileFleet) {
		f.addSite("intranet.example", "/intranet")
		f.addSite("shop.example", "/intranet")
		f.Publish()
		f.setDirectory("shop.example", "/shop")
		f.Publish()
		f.addWorkspace("Shop")
		f.wantTransfer("shop.example", "Shop", true)
		f.want("transferred", "shop.example", "/shop")
		f.rollBack(1)
		f.want("rolled back", "shop.example", "")
		f.want("rolled back", "intranet.example", "/intranet")
	})
}

func TestDirectoryUseIsInherited(t *testing.T) {
	runFileFleet(t, func(f *fileFleet) {
		const site = "shop.example"
		n := f.Nodes[0]
		f.link("/current", "/shop")
		f.addSite(site, "/www")
		f.Publish()
		f.setDirectory(site, "/current")
		f.Publish()
		f.addSite("saved.example", "/www/blog")
		f.addWorkspace("Shop")
		f.Publish()
		f.want("saved before the second workspace", "saved.example", "/www/blog")
		f.link("/current", "/shop/v1")
		f.want("after a deployment", site, "/shop/v1")

		f.revoke("/www/blog", "Acme")
		f.want("revoked", "saved.example", "")
		f.Must(f.API.AddRecord(f.t.Context(), "saved.example", client.RecordEdit{Name: "mail", Type: "A", Content: "192.0.2.2"}))
		f.Publish() // the refused site does not block other edits

		f.Disconnect(n.Name)
		n.Stop()
		n.Start()
		f.want("restarted without a control plane", site, "/shop/v1")
		n.Stop()
		f.Must(nil, os.Remove(filepath.Join(n.StateDir(), "managed.log")))
		n.Start()
		f.want("restarted without its records", "saved.example", "")
		f.Reconnect(n.Name)

		f.Must(nil, f.API.DeleteWorkspace(f.t.Context(), "Shop", false))
		f.setDirectory(site, "/intranet")
		f.Publish()
		f.want("with one workspace again", site, "/intranet")
		f.want("with one workspace again", "saved.example", "")
		f.addWorkspace("Blog")
		f.want("with two workspaces again", site, "/intranet")
		f.want("with two workspaces again", "saved.example", "")
		f.rollBack(1)
		f.want("rolled back", site, "/www")
	})
}

// grantHistory makes random changes, and compares what the node serves before and after each.
type grantHistory struct {
	*fileFleet
	random *rand.Rand
	sites  []string
	// These are by site.
	configured, owner, serving map[string]string
}

var (
	fileLinks      = []string{"/current", "/shop/current", "/www/blog/current"}
	fileWorkspaces = []string{"Acme", "Shop", "Blog"}
)

func TestDirectoryGrantHistories(t *testing.T) {
	t.Parallel()
	seeds := uint64(40)
	if testing.Short() {
		seeds = 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			runFileFleet(t, func(f *fileFleet) {
				h := newGrantHistory(f, seed)
				steps := []func(){h.grantAny, h.revokeAny, h.linkAny, h.transferAny}
				for range 60 {
					steps[h.random.IntN(len(steps))]()
				}
			})
		})
	}
}

func newGrantHistory(f *fileFleet, seed uint64) *grantHistory {
	h := &grantHistory{fileFleet: f, random: rand.New(rand.NewPCG(seed, 0)), configured: map[string]string{}, owner: map[string]string{}}
	for _, name := range fileLinks {
		f.link(name, h.pick(fileDirectories))
	}
	for i, dir := range slices.Concat(fileDirectories, fileLinks) {
		for _, workspace := range fileWorkspaces {
			site := fmt.Sprintf("%s%d.example", strings.ToLower(workspace), i)
			f.addSite(site, dir)
			h.sites = append(h.sites, site)
			h.configured[site], h.owner[site] = dir, workspace
		}
	}
	f.Publish()
	f.addWorkspace("Shop")
	f.addWorkspace("Blog")
	for _, site := range h.sites {
		f.wantTransfer(site, h.owner[site], true)
	}
	h.observe("start")
	if len(h.serving) != len(h.sites) {
		f.t.Fatalf("only these sites are served: %v", h.serving)
	}
	return h
}

func (h *grantHistory) pick(from []string) string { return from[h.random.IntN(len(from))] }

// observe logs a step, requests every site, and returns what they served before the step.
func (h *grantHistory) observe(step ...any) map[string]string {
	h.t.Log(step...)
	before := h.serving
	h.serving = h.served(h.sites...)
	return before
}

func (h *grantHistory) grantAny() {
	dir, workspace := h.pick(fileDirectories), h.pick(fileWorkspaces)
	h.grant(dir, workspace)
	h.observe("grant", dir, workspace)
	if dir == "/shop" || dir == "/www" { // they may contain another workspace's directory
		return
	}
	for _, site := range h.sites {
		isHolder := h.owner[site] == workspace && h.configured[site] == dir
		if isHolder && h.serving[site] != dir {
			h.t.Fatalf("%s does not serve its granted directory", site)
		}
	}
}

func (h *grantHistory) linkAny() {
	name, target := h.pick(fileLinks), h.pick(fileDirectories)
	h.link(name, target)
	h.observe("link", name, target)
}

func (h *grantHistory) revokeAny() {
	all := h.grants()
	if len(all) == 0 {
		return
	}
	g := all[h.random.IntN(len(all))]
	dir := strings.TrimPrefix(g.Range, h.root)
	h.revoke(dir, g.Workspace)
	before := h.observe("revoke", dir, g.Workspace)
	holdsWider := slices.ContainsFunc(h.grants(), func(other client.OriginGrant) bool {
		return other.Zone == "" && other.Workspace == g.Workspace && filename.Within(g.Range, other.Range)
	})
	for site, target := range h.serving {
		if before[site] != target {
			h.t.Fatalf("the revocation lets %s serve %s", site, target)
		}
		// An inherited grant is for one path. Any other also decides on links and on wider sites.
		exposes := g.Zone == "" && filename.Within(dir, target)
		needsGrant := h.configured[site] == dir || exposes
		if h.owner[site] == g.Workspace && needsGrant && !holdsWider {
			h.t.Fatalf("%s still serves %s", site, target)
		}
	}
}

func (h *grantHistory) transferAny() {
	site, workspace := h.pick(h.sites), h.pick(fileWorkspaces)
	if h.transfer(site, workspace) {
		h.owner[site] = workspace
	}
	for other, target := range h.observe("transfer", site, workspace) {
		movedLink := other == site && target != h.configured[site] // the control plane cannot see its target
		if h.serving[other] != target && !movedLink {
			h.t.Fatalf("the transfer stops %s", other)
		}
	}
}

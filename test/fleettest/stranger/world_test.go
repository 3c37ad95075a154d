package stranger

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// A world is the fleet, the people and the oracle of one seed.
type world struct {
	*rig.Fleet
	t       *testing.T
	seed    uint64
	random  *rand.Rand
	journal strings.Builder
	effects map[string]int // how often each kind of step took effect
	weights map[string]int // the factor by which this seed prefers each kind

	operator person
	tenants  []*tenant
	pages    []page
	nodes    []*edge
	origins  map[string]*origin
	office   [officeSize]*http.Client // the signed-in visitor uses these in turn
	visits   atomic.Uint64
	dir      string // it has the password files

	versions  map[uint64]version
	live      version  // as of the end of the last step
	history   []uint64 // the versions that were live at the end of a step
	private   secrets  // as of the end of the last step
	forbidden secrets  // private, as amended by the commands of this step
	steps     int
	step      string // the number and name of the current one
}

// A tenant is a workspace with one zone.
type tenant struct {
	zone     string
	hosts    []string
	people   []person
	api      *client.Client
	reviewed bool // the workspace requires review

	saved    config
	stale    bool     // a command may have changed the saved zone in a way that saved lacks
	focus    page     // the page that was last edited
	changes  []string // the IDs that commands have offered for an undo
	requests []request
	baking   bool // a change has had a trial since an origin last had a fault
}

type person struct{ name, token string }

// An edge is a node, and what the test has done to it.
type edge struct {
	*rig.Node
	late bool
	hold *hold
	seen map[page]view // at the last look
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{
		Fleet:    rig.NewFleet(t, 2, rig.WithNodes(withAddress)),
		t:        t,
		seed:     seed,
		random:   rand.New(rand.NewPCG(seed, 0)),
		effects:  map[string]int{},
		weights:  map[string]int{},
		origins:  map[string]*origin{},
		versions: map[uint64]version{},
		private:  newSecrets(),
	}
	if seed%4 != 0 { // late rollbacks have more chances to open a page than the default
		_, _, err := w.API.PutClusterSettings(t.Context(), client.ClusterSettingsEdit{PolicyEdit: client.PolicyEdit{TrialEdit: client.TrialEdit{Bake: new("30m")}}}, client.WriteOptions{})
		w.Must(nil, err)
	}
	w.operator = person{"operator", w.Token}
	for i := range w.office {
		host := w.Net.Host(fmt.Sprint("127.0.4.", i+1))
		w.office[i] = &http.Client{Transport: network.Transport(host)}
	}
	return w
}

// withAddress spares every command a warning.
func withAddress(c *edgehost.EdgeConfig) {
	c.ServiceAddresses = []netip.Addr{netip.MustParseAddr("127.0.0.1")}
}

// setUp publishes a site for each tenant. The first may already have a protection.
func (w *world) setUp() {
	w.startAuthentication()
	team := w.addTenant("a.example", "www", "app")
	w.addTenant("b.example", "www")
	if w.chance(50) && !w.beginsWithMistake() {
		pick(w, protect(auth, password), protect(rule, officeOnly))(w, team)
	}
	w.Publish()
	team.reviewed = w.chance(30) && !w.beginsWithMistake()
	if team.reviewed {
		w.mustRun(team.people[0], "review", "require", "on")
	}
	for _, n := range w.Nodes {
		w.nodes = append(w.nodes, &edge{Node: n, seen: map[page]view{}})
	}
	w.forbidden = newSecrets()
	w.finishStep()
}

func (w *world) addTenant(name string, labels ...string) *tenant {
	ctx := w.t.Context()
	z := &tenant{zone: name, saved: config{}}
	for _, label := range labels {
		z.hosts = append(z.hosts, label+"."+name)
	}
	z.focus = page{z.hosts[0], "/"}
	w.tenants = append(w.tenants, z)
	w.pages = append(w.pages, pagesOf(z.hosts...)...)

	w.Must(w.API.CreateWorkspace(ctx, client.NewWorkspace{Name: name, Plan: "standard"}))
	w.Must(w.API.GrantOrigins(ctx, client.NewOriginGrant{Range: "private", Workspaces: []string{name}}))
	w.mustRun(w.operator, "workspace", "admin-publish", name, "on")
	// The third admin edits nothing, and so can review everything.
	for _, user := range []string{"first", "second", "reviewer"} {
		email := user + "@" + name
		w.Must(w.API.CreateUser(ctx, client.NewUser{Email: email}))
		w.Must(nil, w.API.SetMembership(ctx, email, client.Membership{Workspace: name, Role: "admin"}))
		token, err := w.API.CreateToken(ctx, client.NewToken{Name: user, User: email, Workspace: name})
		w.Must(token, err)
		z.people = append(z.people, person{email, token.Secret})
	}
	admin := z.people[0]
	var err error
	z.api, err = client.New(w.URL, admin.token, w.HTTP)
	w.Must(nil, err)

	office := zone.List{Kind: "ip", Items: []string{officeNetwork}}
	service := zone.Pool{Origins: []zone.Origin{{Name: "a", Address: strictService}}}
	w.mustRun(admin, "zone", "create", name)
	w.mustRun(admin, "site", "add", z.hosts[0], "--no-tls", "--origin", "http://"+w.newOrigin())
	w.mustRun(admin, "pool", "set", name, "sso", w.file(service))
	w.mustRun(admin, "list", "set", name, "office", w.file(office))
	w.mustRun(admin, w.objectCommand(z, z.saved, listed)...)
	w.mustRun(admin, w.objectCommand(z, z.saved, rule)...)
	w.readSaved(z)
	return z
}

func (w *world) editor(z *tenant) person { return pick(w, z.people[:2]...) }
func (z *tenant) reviewer() person       { return z.people[2] }

func (w *world) chance(percent int) bool { return w.random.IntN(100) < percent }

func pick[T any](w *world, from ...T) T { return from[w.random.IntN(len(from))] }

// pickRecent prefers the last elements.
func pickRecent[T any](w *world, from []T) T {
	i := len(from) - 1
	for i > 0 && w.chance(50) {
		i--
	}
	return from[i]
}

func (w *world) logf(format string, args ...any) {
	fmt.Fprintf(&w.journal, "%s %s\n", time.Now().Format("04:05"), fmt.Sprintf(format, args...))
}

// failf ends the seed, because the oracle cannot judge what follows a failure.
func (w *world) failf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("step %s: %s", w.step, fmt.Sprintf(format, args...))
}

package controlplane_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/autopublish"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// scopeModel predicts the saved and published content of each zone. Content is the zone's JSON
// without its ID, or "" if the zone is absent.
type scopeModel struct {
	*world
	t        *testing.T
	random   *rand.Rand
	names    []string
	versions []map[string]string // the saved form of each version's zones, by version
	live     int
	done     map[string]int
}

func (m *scopeModel) owner(name string) model.Principal {
	if strings.HasSuffix(name, ".net") {
		return m.stranger
	}
	return m.editor
}

func (m *scopeModel) content(z *zone.Zone) string {
	anonymous := *z
	anonymous.ID = ""
	return string(got(json.Marshal(anonymous))(m.t))
}

func (m *scopeModel) saved() map[string]string {
	rows := map[string]string{}
	for _, in := range got(m.store.ReadConfiguration(m.t.Context()))(m.t) {
		rows[in.Zone.Name.String()] = m.content(in.Zone)
	}
	return rows
}

// Every edit changes the served form, so that equal content means "nothing to publish".
func (m *scopeModel) edit(name, saved string) {
	p, n := m.owner(name), m.random.Uint32()
	switch r := rule(fmt.Sprint("/", n)); {
	case saved == "":
		m.zone(m.t, p, name)
		fallthrough
	case n%8 < 4:
		m.record(m.t, p, name, fmt.Sprint("r", n), "TXT", "text")
	case n%8 == 4:
		succeeds(m.t, m.svc.Edit().Zones.DeleteZone(m.t.Context(), p, name))
	case n%8 == 5:
		m.breakZone(m.t, p, name)
	default:
		r.Description = fmt.Sprint("rule ", n)
		disabled := rule("/off")
		disabled.Enabled = new(false)
		m.setRules(m.t, p, name, disabled, r)
	}
}

// step runs one random operation and checks every zone's saved and published content.
func (m *scopeModel) step(auto *autopublish.Publisher) {
	t, ctx := m.t, m.t.Context()
	name, version := m.names[m.random.IntN(len(m.names))], m.random.IntN(len(m.versions))
	rows, live := m.saved(), maps.Clone(m.versions[m.live])
	op := []string{"edit", "edit", "edit", "zone", "workspace", "discard", "restore", "rollback", "rollback all", "auto"}[m.random.IntN(10)]
	broken := func(name string) bool { return strings.Contains(rows[name], "in_list") }
	var err error
	wantErr := false
	switch op {
	case "edit":
		m.edit(name, rows[name])
		rows[name] = m.saved()[name]
	case "zone", "workspace":
		r := publish.ApplyRequest{AcceptDisruption: true, Scope: only(name)}
		selected := []string{name}
		if wantErr = rows[name]+live[name] == ""; op == "workspace" {
			r.Scope, wantErr = &build.Scope{Workspace: m.owner(name).WorkspaceName}, false
			selected = slices.DeleteFunc(slices.Clone(m.names), func(n string) bool { return m.owner(n) != m.owner(name) })
		}
		wantErr = wantErr || slices.ContainsFunc(selected, broken)
		if _, err = resultOf(m.svc.Publish().Applier.Submit(ctx, m.operator, r)); err == nil {
			for _, n := range selected {
				live[n] = rows[n]
			}
		}
	case "discard", "restore":
		want := m.versions[version][name]
		if op == "discard" || version == 0 {
			version, want = 0, live[name]
		}
		if wantErr = want == ""; !wantErr {
			rows[name] = want
		}
		_, err = m.svc.History().ZoneHistory.Load(ctx, m.owner(name), name, history.LoadRequest{Version: uint64(version)})
	case "rollback", "rollback all":
		version = max(version, 1)
		r := publish.RollbackRequest{Version: uint64(version), AcceptDisruption: true}
		if live[name] == m.versions[version][name] {
			return
		}
		if op == "rollback all" {
			live = maps.Clone(m.versions[version])
		} else if r.Scope, live[name] = only(name), m.versions[version][name]; live[name] != "" && m.random.IntN(2) == 0 {
			r.Discard, rows[name] = true, live[name]
		}
		_, err = resultOf(m.svc.Publish().Rollbacks.Submit(ctx, m.operator, r))
	case "auto":
		for _, n := range m.names {
			if report, err := m.svc.History().Reviewer.Plan(ctx, m.operator, history.PlanRequest{Scope: only(n), HoldBroken: false}); err == nil && !report.Plan.Disruptive &&
				m.owner(n) == m.stranger && len(report.Plan.Zones) == 1 && report.Plan.Zones[0].Warning == "" {
				live[n] = rows[n]
			}
		}
		m.settle(t, auto)
	}
	if (err != nil) != wantErr {
		t.Fatalf("%s %s: error = %v, want one: %v", op, name, err, wantErr)
	}
	if err == nil {
		m.done[op]++
	}
	m.check(op+" "+name, rows, live)
}

func (m *scopeModel) check(op string, rows, live map[string]string) {
	t, saved := m.t, m.saved()
	snap := m.opens(t, trust(t, m.key)).Snapshot()
	ids := map[string]zone.ID{}
	for z := range snap.Zones() {
		ids[z.Name.String()] = z.ID
	}
	var in snapshot.Input
	for _, n := range m.names {
		if saved[n] != rows[n] || (ids[n] == "") != (live[n] == "") {
			t.Fatalf("after %s, %s is saved as\n%s\nwant\n%s\nlive ID %q, want content %q", op, n, saved[n], rows[n], ids[n], live[n])
		}
		if live[n] != "" {
			z := new(zone.Zone)
			succeeds(t, json.Unmarshal([]byte(live[n]), z))
			z.ID = ids[n]
			in.Zones = append(in.Zones, snapshot.ZoneInput{Zone: z})
		}
	}
	scratch, _, err := snapshot.Build(in, snap.Meta())
	succeeds(t, err)
	stored := got(m.store.Sealed(t.Context(), snap.Meta().Version))(t)
	if !bytes.Equal(stored.Payload, got(seal.Seal(m.key, scratch))(t).Payload) {
		t.Fatalf("after %s, the live payload holds\n%s\nbut a build from scratch gives\n%s", op, snap.JSON(), scratch.JSON())
	}
	if m.live = int(snap.Meta().Version); m.live == len(m.versions) {
		m.versions = append(m.versions, live)
	}
}

func TestNoRaceOnlySelectedZonesChange(t *testing.T) {
	seeds := uint64(3)
	if testing.Short() {
		seeds = 1
	} else if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		seeds = 40
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			databases(t, func(t *testing.T, w *world) {
				m := &scopeModel{
					world: w, t: t, random: rand.New(rand.NewPCG(seed, 1)), live: 1, done: map[string]int{},
					names: []string{"example.com", "sub.example.com", "one.example.net", "two.example.net"},
				}
				for _, name := range m.names {
					m.edit(name, "")
				}
				w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
				m.versions = []map[string]string{nil, m.saved()}
				auto := w.svc.NewAutoPublisher()
				succeeds(t, auto.SetMode(t.Context(), w.operator, "Other", "safe"))
				processes := []*controlplane.Plane{w.svc, w.service(t, w.open(t), nil)}
				for range 150 {
					w.svc = processes[m.random.IntN(2)]
					m.step(auto)
				}
				if len(m.done) != 8 {
					t.Errorf("some operation never succeeded: %v", m.done)
				}
			})
		})
	}
}

package controlplane_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/status"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// countedReads counts the reads of all zones.
type countedReads struct {
	*store.DB
	n atomic.Int64
}

func (c *countedReads) ReadConfiguration(ctx context.Context) ([]snapshot.ZoneInput, error) {
	c.n.Add(1)
	return c.DB.ReadConfiguration(ctx)
}

func statusOf(t *testing.T, svc *controlplane.Plane, p model.Principal, ref string) (status.ConfigStatus, error) {
	return svc.Status().ZoneStatus(t.Context(), p, ref)
}

// publishMany makes the platform too large for every status to read all zones.
func (w *world) publishMany(t *testing.T, owner model.Principal) {
	for i := range 60 {
		w.zone(t, owner, fmt.Sprintf("zone%d.example", i))
	}
	w.apply(t, publish.ApplyRequest{AcceptDisruption: true})
}

func TestStatusReadsOnlyTheCallersZones(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.zone(t, w.stranger, "tenant.example")
		w.publishMany(t, w.operator)
		w.record(t, w.stranger, "tenant.example", "www", "A", "192.0.2.1")
		w.record(t, w.editor, "zone1.example", "www", "A", "192.0.2.1")
		db := &countedReads{DB: w.open(t)}
		svc := w.service(t, db, nil)
		for _, c := range []struct {
			p            model.Principal
			ref          string
			zones, reads int
		}{{w.stranger, "", 1, 0}, {w.editor, "zone1.example", 1, 0}, {w.operator, "tenant.example", 1, 0}, {w.editor, "", 60, 1}} {
			st := got(statusOf(t, svc, c.p, c.ref))(t)
			if reads := int(db.n.Swap(0)); reads != c.reads || len(st.Zones.Items) != c.zones || st.Zones.Counts["pending"] != 1 {
				t.Errorf("%s, zone %q: %d full reads for %v", st.Workspace, c.ref, reads, st.Zones.Counts)
			}
		}
	})
}

type failingFinder struct {
	build.ZoneFinder
	err error
}

var errFinder = errors.New("connection lost")

func (f failingFinder) FindZones(context.Context, build.ZoneQuery) (build.QueriedZones, error) {
	return build.QueriedZones{}, f.err
}

func TestStatusFailsIfItsZonesCannotBeRead(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		w.publishMany(t, w.operator)
		svc := w.service(t, w.store, func(c *controlplane.Config) { c.Tables.Finder = failingFinder{err: errFinder} })
		_, err := statusOf(t, svc, w.editor, "")
		wantError(t, "status", err, errFinder)
	})
}

// Two workspaces edit nested zones that refer to each other. A status that reads only related zones,
// with warm caches, must equal one that reads all zones in a new process.
func TestStatusOfRelatedZonesEqualsThatOfAll(t *testing.T) {
	seeds := uint64(3)
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		seeds = 60
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			databases(t, func(t *testing.T, w *world) {
				random := rand.New(rand.NewPCG(seed, 0))
				w.zone(t, w.operator, "first.example")
				w.zone(t, w.stranger, "second.example")
				got(w.svc.Access().Workspaces.CreateWorkspace(t.Context(), w.operator, "Third", "standard"))(t)
				w.publishMany(t, w.member(t, "third@example.org", "Third", model.RoleAdmin))
				for step := range 8 {
					for range 12 {
						w.randomEdit(t, random)
					}
					w.compareStatuses(t, step)
				}
			})
		})
	}
}

var relatedNames = []string{"a.example", "x.a.example", "y.x.a.example", "z.a.example", "b.example", "x.b.example", "c.example", "d.example"}

// randomEdit ignores errors, because many of its edits are not allowed.
func (w *world) randomEdit(t *testing.T, random *rand.Rand) {
	ctx, pick := t.Context(), func() string { return relatedNames[random.IntN(len(relatedNames))] }
	p, recipient := w.operator, "Other"
	if random.IntN(2) == 0 {
		p, recipient = w.stranger, "Amthal Group"
	}
	name, caller := pick(), ownership.Caller{Workspace: p.Workspace, Operator: true, At: w.clock.now()}
	add := func(in edit.RecordInput) {
		for _, p := range []model.Principal{w.operator, w.stranger} {
			_, _ = w.svc.Edit().Records.AddRecord(ctx, p, name, in)
		}
	}
	switch random.IntN(12) {
	case 0, 1, 2:
		_, _ = w.svc.Edit().Zones.CreateZone(ctx, p, name)
	case 3:
		_ = w.svc.Edit().Zones.DeleteZone(ctx, p, name)
	case 4:
		add(edit.RecordInput{Name: []string{"x", "y", "z"}[random.IntN(3)], Type: "NS", Content: "ns.example.net."})
	case 5:
		add(edit.RecordInput{Name: "link", Type: []string{"ALIAS", "CNAME"}[random.IntN(2)], Content: "link." + pick() + "."})
	case 6:
		add(edit.RecordInput{Name: []string{"web", "x", "web.x"}[random.IntN(3)], Type: "A", Content: "93.184.216.34", Proxied: true})
	case 7:
		add(edit.RecordInput{Name: "web", Type: "HTTPS", Content: "1 web." + pick() + ". ipv4hint=192.0.2.1"})
	case 8:
		_, _ = w.store.Tables().Consents.Grant(ctx, caller, zone.MustName(name), recipient)
	case 9:
		_, _ = w.store.Tables().Consents.Withdraw(ctx, caller, zone.MustName(name))
	case 10:
		_, _ = resultOf(w.svc.Publish().Applier.Submit(ctx, w.operator, publish.ApplyRequest{AcceptDisruption: true, HoldBroken: true}))
	case 11:
		for _, r := range got(w.store.ReadConfiguration(ctx))(t) {
			if rows, _, _ := w.store.ReadRecords(ctx, r.Workspace, r.Zone.ID); r.Zone.Name.String() == name && len(rows) > 0 {
				_ = w.svc.Edit().Records.Delete(ctx, p, name, rows[random.IntN(len(rows))].ID, model.Any)
			}
		}
	}
}

func (w *world) compareStatuses(t *testing.T, step int) {
	t.Helper()
	db := w.open(t)
	defer closeDatabase(t, db)
	all := w.service(t, db, func(c *controlplane.Config) { c.Tables.Finder = failingFinder{err: build.ErrReadAll} })
	for _, p := range []model.Principal{w.operator, w.editor, w.stranger} {
		for _, ref := range slices.Concat([]string{""}, relatedNames) {
			if ref != "" && !p.Operator {
				continue
			}
			have, haveErr := statusOf(t, w.svc, p, ref)
			want, wantErr := statusOf(t, all, p, ref)
			if fmt.Sprint(haveErr) != fmt.Sprint(wantErr) || !reflect.DeepEqual(have, want) {
				t.Fatalf("step %d, %s, zone %q:\n got %+v %+v %+v %v\nwant %+v %+v %+v %v", step, p.WorkspaceName, ref,
					have, have.Live, have.Zones, haveErr, want, want.Live, want.Zones, wantErr)
			}
		}
	}
}

package change

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

var (
	apex = zone.MustName("example.com")
	now  = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
)

// queued returns a change whose ID has the form WORKSPACE/ZONE/NAME.
func queued(id string, edits ...func(*Change)) *Change {
	parts := strings.Split(id, "/")
	c := &Change{ID: id, Workspace: parts[0], Progress: Progress{State: Queued}}
	c.Kind, c.Zones = KindOps, []ZoneRef{{ID: zone.ID(parts[0] + parts[1])}}
	for _, edit := range edits {
		edit(c)
	}
	return c
}

func ids(changes []*Change) string {
	var all []string
	for _, c := range changes {
		all = append(all, c.ID)
	}
	return strings.Join(all, " ")
}

func TestNext(t *testing.T) {
	consents := func(c *Change) { c.Consent.Disruption = true }
	immediate := func(c *Change) { c.Kind, c.Immediate = KindApply, true }
	large := func(c *Change) { c.Size = MaxBatchBytes/2 + 1 }
	survivor := func(c *Change) { c.Group = "g" }
	failing := Standing{Failures: 2, FailedAt: now.Add(-time.Minute)}
	for name, c := range map[string]struct {
		changes    []*Change
		workspaces map[string]Standing
		want       string
	}{
		"workspaces take turns": {
			[]*Change{queued("a/1/x"), queued("a/2/x"), queued("b/1/x")}, map[string]Standing{"a": {Turn: 2}, "b": {Turn: 1}}, "b/1/x a/1/x a/2/x",
		},
		"consent does not spread within a zone": {
			[]*Change{queued("a/1/x"), queued("a/1/y", consents), queued("a/1/z"), queued("a/2/x", consents)}, nil, "a/1/x a/2/x",
		},
		"large changes do not share a version": {
			[]*Change{queued("a/1/x", large), queued("b/1/x", large), queued("c/1/x")}, nil, "a/1/x c/1/x",
		},
		"methods do not mix": {
			[]*Change{queued("a/1/x"), queued("b/1/x", func(c *Change) { c.Method = "other" })}, nil, "a/1/x",
		},
		"an urgent rollback goes first and alone": {
			[]*Change{queued("a/1/x", survivor), queued("a/1/y", func(c *Change) { c.Kind, c.Urgent = KindRollback, true })}, nil, "a/1/y",
		},
		"an immediate apply has its own rollout": {[]*Change{queued("a/1/x"), queued("b/1/x", immediate)}, nil, "a/1/x"},
		"newcomers do not join survivors":        {[]*Change{queued("a/1/x"), queued("b/1/x", survivor)}, nil, "b/1/x"},
		"a waiting change holds back its zone": {
			[]*Change{queued("a/1/x", func(c *Change) { c.NotBefore = now.Add(1) }), queued("a/1/y"), queued("a/2/x")}, nil, "a/2/x",
		},
		"a failing workspace is tried alone": {
			[]*Change{queued("a/1/x"), queued("b/1/x"), queued("a/2/x")}, map[string]Standing{"a": failing}, "a/1/x a/2/x",
		},
		"and less often": {
			[]*Change{queued("a/1/x"), queued("b/1/x")}, map[string]Standing{"a": {Failures: 4, FailedAt: failing.FailedAt}}, "b/1/x",
		},
	} {
		b := &Backlog{Changes: c.changes, Workspaces: c.workspaces}
		if got := ids(b.Next(now, func(*Change) bool { return false }, func(*Change) bool { return true })); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}

	b := new(Backlog)
	for i := range MaxBatch + 10 {
		b.Changes = append(b.Changes, queued(fmt.Sprintf("a/%d/x", i)))
	}
	b.Changes = append(b.Changes, queued("b/1/x"))
	no := func(*Change) bool { return false }
	if batch := b.Next(now, no, no); len(batch) != MaxBatch || batch[1].ID != "b/1/x" {
		t.Errorf("behind a flood, a batch has %d changes and the second is %s", len(batch), batch[1].ID)
	}
}

func TestSettle(t *testing.T) {
	tired := func(c *Change) { c.NodeFailures = maxNodeFailures }
	blamed := map[zone.ID]string{"a1": "errors"}
	for name, c := range map[string]struct {
		changes      []*Change
		ending       Ending
		want, guilty string
	}{
		"blame":            {[]*Change{queued("a/1/x"), queued("b/1/x")}, Ending{Reverted: true, Blamed: blamed}, "reverted queued:r", "a"},
		"a shared zone":    {[]*Change{queued("a/1/x"), queued("a/1/y"), queued("b/1/x")}, Ending{Blamed: blamed}, "queued:r/1 queued:r/2 queued:r", ""},
		"no blame":         {[]*Change{queued("a/1/x"), queued("b/1/x"), queued("c/1/x")}, Ending{}, "queued:r/1 queued:r/2 queued:r/2", ""},
		"the last suspect": {[]*Change{queued("a/1/x")}, Ending{}, "failed", "a"},
		"a node":           {[]*Change{queued("a/1/x"), queued("b/1/x", tired)}, Ending{NodeFailure: true}, "queued:r failed", ""},
		"a rollback": {
			[]*Change{queued("a/1/x"), queued("b/1/x", func(c *Change) { c.Interrupted = true })}, Ending{ByOperator: true}, "cancelled queued:r", "",
		},
	} {
		for _, change := range c.changes {
			change.State, change.Rollout = OnTrial, "r"
		}
		guilty := Settle(c.changes, c.ending, now)
		var got []string
		for _, change := range c.changes {
			got = append(got, strings.TrimSuffix(string(change.State)+":"+change.Group, ":"))
		}
		if strings.Join(got, " ") != c.want || strings.Join(guilty, " ") != c.guilty {
			t.Errorf("%s: got %q, guilty %q", name, got, guilty)
		}
	}
}

func TestParseOps(t *testing.T) {
	valid := OpText{Action: Add, Name: "www", Type: "A", Contents: []string{"192.0.2.1"}}
	for want, texts := range map[string][]OpText{
		"got 0":                nil,
		"got 1001":             slices.Repeat([]OpText{valid}, MaxOps+1),
		"the limit is 5000":    {address(Set, make([]string, MaxContents+1)...)},
		"op must be set":       {{Action: "upsert"}},
		"use remove":           {{Action: Delete, Name: "www", Type: "A", Contents: valid.Contents}},
		"needs contents":       {{Action: Set, Name: "www", Type: "A"}},
		"kind must be one of":  {{Action: Set, Kind: "pools"}},
		`no field "origin"`:    {{Action: Set, Kind: "pool", Name: "web", Value: []byte(`{"origin":"a"}`)}},
		"set needs a value":    {{Action: Set, Kind: "pool", Name: "web"}},
		"operation 2":          {valid, {Action: Add, Name: "www", Type: "A", Contents: []string{"x"}}},
		"apply only to record": {{Action: Delete, Kind: "pool", Name: "web", Type: "A"}},
	} {
		_, err := ParseOps(apex, texts)
		if _, ok := errors.AsType[*model.ProblemsError](err); !ok || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// edit runs operations on the zone and returns the result.
func edit(t *testing.T, z *zone.Zone, texts ...OpText) *zone.Zone {
	t.Helper()
	ops, err := ParseOps(apex, texts)
	if err != nil {
		t.Fatal(err)
	}
	edits, err := Resolve(ops, ItemsOf(z))
	if err == nil {
		z, err = ItemsOf(z).With(edits)
	}
	if err != nil {
		t.Fatal(err)
	}
	return z
}

func address(action Action, contents ...string) OpText {
	return OpText{Action: action, Name: "www", Type: "A", Contents: contents}
}

func www(z *zone.Zone) Value {
	v, _ := ItemsOf(z).Get(Item{Name: "www.example.com", Type: zone.TypeA})
	return v
}

func TestRecordOperations(t *testing.T) {
	first, retimed := address(Set, "192.0.2.1"), address(Add, "192.0.2.3")
	first.TTL, first.Proxied, retimed.TTL = new(uint32(60)), new(true), new(uint32(90))
	z := &zone.Zone{Name: apex}
	for _, step := range []struct {
		op   OpText
		want string
	}{
		{first, "192.0.2.1 (proxied) ttl 60"},
		{address(Add, "192.0.2.2", "192.0.2.1"), "192.0.2.1 (proxied), 192.0.2.2 (proxied) ttl 60"},
		{address(Remove, "192.0.2.1", "192.0.2.9"), "192.0.2.2 (proxied) ttl 60"},
		{retimed, "192.0.2.2 (proxied), 192.0.2.3 (proxied) ttl 90"},
		{address(Delete), ""},
	} {
		if z = edit(t, z, step.op); www(z).text("") != step.want {
			t.Errorf("after %+v: got %q, want %q", step.op, www(z).text(""), step.want)
		}
	}
}

func TestMergeKeepsOtherValues(t *testing.T) {
	set := func(contents ...string) *zone.Zone { return edit(t, &zone.Zone{Name: apex}, address(Set, contents...)) }
	edits, err := Between(set("192.0.2.1"), set("192.0.2.2"))
	if err != nil || len(edits) != 1 {
		t.Fatal(edits, err)
	}
	grown := www(set("192.0.2.1", "192.0.2.3"))
	if merged, ok := edits[0].Merge(grown); !ok || !merged.After.Equal(www(set("192.0.2.2", "192.0.2.3"))) {
		t.Errorf("got %+v, %t", merged, ok)
	}
	if _, ok := edits[0].Rebase(grown); ok {
		t.Error("Rebase accepts a third value")
	}
	if _, ok := edits[0].Merge(www(set("192.0.2.3"))); ok {
		t.Error("Merge accepts a set in which the record was replaced")
	}
}

package compat

import (
	"path/filepath"
	"reflect"
	"testing"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
)

// checkStages reads the stages that testdata/input/stages stored with a release's package sqlstore.
func checkStages(g gdn, database string) {
	t := g.t
	check(t, sqlstore.MigrateURL(t.Context(), database))
	store, err := sqlstore.Open(t.Context(), database, "fixture")
	check(t, err)
	defer store.Close()
	got, err := store.Stages(t.Context(), decode[barrier.Ref](t, readFile(t, g.dir, "ref.json")))
	check(t, err)
	want := barrier.Stages{Members: [][]barrier.MemberID{{"b"}, {"a", "c"}}, Started: 1}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("stages = %+v, want %+v", got, want)
	}
}

func TestReleasedStagesSQLite(t *testing.T) {
	each(t, since(thirdRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "stages-sqlite")
		checkStages(g, "sqlite:"+filepath.Join(g.dir, "stages.db"))
	})
}

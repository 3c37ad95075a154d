package fleettest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// publishAs saves a command's edit as the zone's editor, and publishes it as the operator.
func (u updater) publishAs(editor fleet, command string) {
	u.f.t.Helper()
	editor.gdn(exitGood, strings.Fields(command)...)
	u.f.Publish()
}

func TestRollbackIsTheSameBeforeAndAfterAFold(t *testing.T) {
	for _, c := range []struct {
		mistake      string
		update, want []string
	}{
		{"record add t0.example pool TXT wrong", []string{"add pool TXT new"}, []string{"a", "b", "new"}},
		{"record add t0.example pool TXT wrong", []string{"remove pool TXT a"}, []string{"b"}},
		{"record set t0.example pool TXT wrong", []string{"add pool TXT new"}, []string{"a", "b", "new"}},
		{"record rm t0.example pool TXT a", []string{"delete pool TXT", "add pool TXT new"}, []string{"new"}},
	} {
		for _, folded := range []bool{false, true} {
			t.Run(fmt.Sprint(c.mistake, c.update, folded), func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					f := startKeyedFleet(t, 1)
					u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
					editor, _ := u.as("editor", "editor", nil)
					u.publishAs(editor, "record set t0.example pool TXT a b")
					u.publishAs(editor, "record add t0.example earlier TXT x")
					u.publishAs(editor, c.mistake)
					u.want("NOERROR", c.update...)
					if folded {
						u.settled()
					}
					for _, command := range []string{"rollback --emergency", "rollback 2 --emergency"} {
						f.gdn(exitGood, strings.Fields(command)...)
						u.everyNodeHas("pool", c.want...)
						u.settled()
					}
					u.everyNodeHas("earlier")
				})
			})
		}
	}
}

func TestRollbackKeepsTheUpdateBeforeAnUndoneOne(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startKeyedFleet(t, 1, database)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		u.publish(changeSet(op("set", "mistake", "TXT", "x")))
		u.want("NOERROR", "add router TXT first", "add a TXT x", "add b TXT x", "add c TXT x")
		u.want("NOERROR", "delete router TXT", "add router TXT second")
		f.gdn(exitGood, "undo", u.settled().ID)
		f.prints([]string{"rollback", "1", "--emergency", "--discard"}, "c.t0.example TXT and 1 more stay")
		u.wantSettledAs("router", "first")
	})
}

// A part of the updates would give wrong records, so a rollback must get all or none.
func TestRollbackReadsNoUpdatesBeyondItsLimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		u := f.pipelines(1)[0].addKey(client.NewTSIGKey{Name: "ddns"})
		u.want("NOERROR", "add a TXT x")
		u.want("NOERROR", "add b TXT x")
		u.settled()
		z, err := u.Zone(t.Context(), u.zone)
		f.Must(z, err)
		folds := f.Control.Store().Tables().Folds
		for limit, want := range map[int]int{1: 0, 2: 2} {
			if got, err := folds.UpdatesAfter(t.Context(), []zone.ID{zone.ID(z.ID)}, 1, limit); err != nil || len(got) != want {
				t.Errorf("with a limit of %d: got %d updates, %v", limit, len(got), err)
			}
		}
	})
}

package fleettest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

const (
	noWrites        = "nodes counted no write that the new origin accepted"
	uncountedWrites = "the new origin may have accepted writes"
)

func TestUndoNeverClaimsThatNoWriteIsStranded(t *testing.T) {
	cases := []struct {
		name, flags string
		later       time.Duration
	}{
		{"during the bake", "", time.Minute},
		{"without a bake", " --bake 0", time.Minute},
		{"after the bake", " --bake 1m", 2 * time.Minute},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startWiki(t)
				f.succeeds(setWiki + "--origin " + f.Origin("wiki"))
				f.succeeds("apply --safe" + c.flags)
				move := f.lastChange().ID
				elapse(c.later)
				f.matches("undo "+move, uncountedWrites)
				elapse(time.Minute)
				f.matches("change show --json "+move, uncountedWrites)
			})
		})
	}
}

func TestRevertedMoveWithOnlyFailedWritesStrandsNone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := startBusyShop(t)
		s.green.broken.Store(customers)
		_, stderr := s.gdn(exitReverted, strings.Fields(setShop+"--now --origin "+s.green.url)...)
		wantText(t, stderr, noWrites)
	})
}

func TestResultNamesWhatTheTrialDidNotSee(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := startBusyShop(t)
		node := s.Nodes[0]
		s.visitFrom(customers, node, "GET", shopHome+"about")
		s.visitFrom(customers, node, "GET", shopHome+"account", "Cookie", "session=1")
		s.visitFrom(customers, node, "PUT", shopHome+"uploads/1")
		elapse(time.Minute)
		const want = "checked: .*; not yet requested: PUT /uploads, signed-in GET /account\n"
		s.matches(setShop+"--now --origin "+s.green.url, want)
		s.deployer().matches("change wait "+s.lastChange().ID, want)
	})
}

func TestNothingToPublishNamesAChangeThatMayBeRolledBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := startBusyShop(t)
		deployer := s.deployer()
		const record = "record set example.com t TXT other --now"
		deployer.succeeds(record)
		s.green.broken.Store(2)
		move := setShop + "--now --origin " + s.green.url
		deployer.matches(move+" --timeout 40s", "a rollback is still possible")
		id := s.lastChange().ID
		note := "change " + shortid.Of(id) + " may still be rolled back"

		repeated := deployer.succeeds(move)
		wantText(t, repeated, "nothing to publish", note)
		deployer.matches(move+" --json", id)
		deployer.matches(record, "nothing to publish", "!rolled back")
		s.matches("apply --safe", "No changes", note)
		directory := t.TempDir()
		deployer.succeeds("export example.com -o " + directory)
		deployer.matches("sync --now -f "+directory, "No edits", note)

		s.green.broken.Store(customers)
		deployer.shell(exitReverted, s.lineAfter(remedy.AwaitOutcome.Run(), repeated))
	})
}

func TestNothingToPublishNamesOnlyABakeThatRollsBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		move := setWiki + "--now --origin " + f.Origin("wiki")
		f.succeeds(move)
		f.matches(move, "nothing to publish", "!rolled back")
		f.matches("apply --safe", "No changes", "!rolled back")

		f.rollsBackOnHarm()
		move = setWiki + "--now --origin " + f.Origin("wiki")
		f.succeeds(move)
		wait := "gdn change wait " + shortid.Of(f.lastChange().ID)
		f.matches(move, "may still be rolled back", wait)
		f.shell(exitGood, wait)
	})
}

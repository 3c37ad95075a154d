package zonedns

import (
	"errors"
	"slices"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/guardyn-edge/guardyn/zone"
)

// noSecrets decrypts nothing.
type noSecrets struct{}

func (noSecrets) Unseal(string) ([]byte, error) { return nil, age.ErrIncorrectIdentity }

func clone(s *State) *State { return must(Decode[State](must(Encode(s)))) }

func addKey(s *State, name string, now time.Time) {
	s.Access = append(s.Access, AccessKey{Name: must(zone.ParseName(name)), Created: s.Mark(now)})
	s.Head.Serial++
}

func revokeKey(s *State, name string, now time.Time) {
	s.Access = slices.DeleteFunc(s.Access, func(k AccessKey) bool { return k.Name.String() == name })
	s.Mark(now)
	s.Head.Serial++
}

func TestRestoreRevivesAndDropsNoKey(t *testing.T) {
	clock := start
	now := func() time.Time { clock = clock.Add(time.Second); return clock }
	held := &Row{State: State{Name: apex}}
	held.Follow(activation(zoneWithTTL(60), 1, 1), now())
	for _, name := range []string{"kept", "revoked-before", "revoked-after"} {
		addKey(&held.State, name, now())
	}
	restored := clone(&held.State)

	revokeKey(&held.State, "revoked-before", now())
	addKey(&held.State, "added-before", now())
	_ = held.Enable(keyMaker(), nil, now())
	var table Table
	if err := table.Put(clone(&held.State), noSecrets{}); err != nil {
		t.Fatal(err)
	}

	// The restored database continues, and passes the node's serial.
	revokeKey(restored, "revoked-after", now())
	addKey(restored, "added-after", now())
	restored.Head.Serial += 100
	if err := table.Put(clone(restored), noSecrets{}); !errors.Is(err, ErrDiverged) {
		t.Fatalf("the node took the restored state: %v", err)
	}
	if !restored.Adopt(clone(&held.State), now()) || restored.Adopt(clone(&held.State), now()) {
		t.Error("the node's state must be adopted exactly once")
	}
	restored.Head.Serial++
	if err := table.Put(restored, noSecrets{}); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, k := range restored.Access {
		names = append(names, k.Name.String())
	}
	if want := []string{"kept", "added-before", "added-after"}; !slices.Equal(names, want) || restored.DNSSEC.Active != held.DNSSEC.Active {
		t.Errorf("got keys %v and %+v, want %v and the node's signing key", names, restored.DNSSEC, want)
	}
}

func TestSerialOnlyRises(t *testing.T) {
	s := &State{Name: apex}
	const shared = 7 + 1<<24 // what nodes derive from epoch 2, generation 7
	s.Follow(activation(zoneWithTTL(60), 2, 7), start)
	if got := s.Head.SerialAt(2, 6); !SerialAfter(got, shared) || got != s.Head.SerialAt(2, 7)-1 {
		t.Errorf("a node that lags announces %d", got)
	}
	before := clone(s)
	if s.Follow(activation(zoneWithTTL(30), 2, 6), start); s.Head.Content != before.Head.Content {
		t.Error("the head followed an earlier activation")
	}
	if s.Follow(activation(zoneWithTTL(60), 3, 1), start); s.Head.Serial != before.Head.Serial+1<<24 {
		t.Errorf("a new epoch gave serial %d after %d", s.Head.Serial, before.Head.Serial)
	}
	var table Table
	_ = table.Put(s, noSecrets{})
	if err := table.Put(before, noSecrets{}); !errors.Is(err, ErrDiverged) {
		t.Errorf("the node took a lower serial: %v", err)
	}
	if !before.Adopt(s, start) || before.Head.Serial != s.Head.Serial {
		t.Errorf("the database has serial %d, and the node %d", before.Head.Serial, s.Head.Serial)
	}
}

func TestLongAbsentNodeTakesTheState(t *testing.T) {
	s := &State{Name: apex}
	addKey(s, "first", start)
	old := clone(s)
	for range 2 * maxLineage {
		s.Mark(start)
	}
	if !s.Descends(old) || old.Descends(s) || len(s.Lineage) != maxLineage {
		t.Errorf("lineages %v and %v", s.Lineage, old.Lineage)
	}
}

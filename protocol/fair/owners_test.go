package fair

import "testing"

func TestOwnersFollowRecords(t *testing.T) {
	var owners Owners
	var memo Memo
	a := func() Owner { return memo.Of(&owners, "a") }
	if a().Workspace() != "" || a() == owners.Of("b") || a() != (*Owners)(nil).Of("a") {
		t.Fatal("a zone without a record must be its own owner")
	}
	owners.Set("a", "alpha")
	owners.Set("b", "alpha")
	if a().Workspace() != "alpha" || a() != owners.Of("b") {
		t.Fatal("the zones of a workspace must have one owner")
	}
	if n := testing.AllocsPerRun(10, func() { a() }); n != 0 {
		t.Errorf("a lookup allocates %v times", n)
	}
	if owners.Set("a", "beta"); a().Workspace() != "beta" || owners.Of("b").Workspace() != "alpha" {
		t.Fatal("a transfer must move only its zone")
	}
	owners.Set("a", "")
	owners.Set("b", "")
	if a() != ZoneOwner("a") || len(owners.byID)+len(owners.byZone) != 0 {
		t.Fatal("withdrawn records must be forgotten")
	}
}

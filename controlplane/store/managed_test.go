package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/seal"
)

func TestManagedStateIsFencedAndMovesForward(t *testing.T) {
	ctx := t.Context()
	want := func(err, target error) {
		t.Helper()
		if !errors.Is(err, target) {
			t.Fatalf("got %v, want %v", err, target)
		}
	}
	key := certstate.Key{Zone: "z", Name: "www.example.com"}
	change := certstate.Change{
		Host:    certstate.Host{Key: key, Workspace: "w", Retry: certstate.Retry{Error: "a\x00b"}},
		Records: []seal.ManagedRecord{{Kind: "certificate", Zone: key.Zone, Name: key.Name, Expires: time.Now()}},
	}
	var last uint64
	for range 2 { // the second database stands for a restored backup
		db := open(t, databases[0].made(t))
		s := db.Certificates()
		want(s.AcquireLease(ctx, "first", time.Hour), nil)
		want(s.AcquireLease(ctx, "second", time.Hour), certstate.ErrNotIssuer)
		want(s.ExtendLease(ctx, "first", 0), nil)
		want(s.AcquireLease(ctx, "second", time.Hour), nil)
		sequence, err := s.Save(ctx, "second", change)
		want(err, nil)

		// The first issuer resumes after a pause.
		_, err = s.Save(ctx, "first", change)
		want(err, certstate.ErrNotIssuer)
		want(s.ExtendLease(ctx, "first", time.Hour), certstate.ErrNotIssuer)
		want(s.Prune(ctx, "first", []certstate.Key{key}, time.Now()), certstate.ErrNotIssuer)

		page, err := s.RecordsAfter(ctx, last, 10)
		rev, revErr := db.Revisions(ctx)
		want(errors.Join(err, revErr), nil)
		if len(page.Records) != 1 || page.Records[0].Sequence != sequence || rev.Managed != sequence {
			t.Fatalf("after %d: got %+v and head %d, want one record numbered %d", last, page, rev.Managed, sequence)
		}
		last = sequence
		for workspace, n := range map[string]int{"": 1, "w": 1, "other": 0} {
			if hosts, err := s.Hosts(ctx, workspace); err != nil || len(hosts) != n {
				t.Errorf("workspace %q has %v, %v", workspace, hosts, err)
			}
		}
		want(s.Prune(ctx, "second", []certstate.Key{key}, time.Now().Add(time.Second)), nil)
		if page, err := s.RecordsAfter(ctx, 0, 10); err != nil || len(page.Records) > 0 {
			t.Errorf("after pruning: %+v, %v", page, err)
		}
	}
}

// This program opens a rollout with stages in the database that its argument names, and prints the
// rollout's reference.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
)

func main() {
	ctx, database := context.Background(), os.Args[1]
	check(sqlstore.MigrateURL(ctx, database))
	store, err := sqlstore.Open(ctx, database, "fixture")
	check(err)
	roster, err := store.SetRoster(ctx, 0, []barrier.MemberID{"a", "b", "c"})
	check(err)

	// A trial needs a configuration to revert to.
	check(store.Put(ctx, "text:first", []byte("first")))
	_, err = store.AdoptBaseline(ctx, barrier.Pointer{Digest: "text:first", Version: 1})
	check(err)

	check(store.Put(ctx, "text:hello", []byte("hello")))
	proposal := barrier.Proposal{
		ID: "staged", Proposer: "program", Digest: "text:hello", Version: 2,
		RosterRevision: roster.Revision, Deadline: time.Minute, Window: time.Hour, Soak: time.Minute,
	}
	rollout, err := store.ProposeInStages(ctx, proposal, [][]barrier.MemberID{{"b"}, {"a", "c"}})
	check(err)
	check(json.NewEncoder(os.Stdout).Encode(rollout.Ref))
	check(store.Close())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

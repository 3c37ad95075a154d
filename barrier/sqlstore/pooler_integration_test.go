//go:build integration

package sqlstore_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

func TestIntegrationPooledWatch(t *testing.T) {
	database := testpg.Pooler(t, testpg.WithIsolation(t, testpg.URL(t), "serializable"), "transaction")
	migrate(t, database)
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		t.Run("conformance", func(t *testing.T) { runConformance(t, database) })
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	writer := open(t, database, "watched")
	// The first notification of a new watcher shows that it has read the initial state.
	expectNotification := func(topic barrier.Topic, change func() error) {
		t.Helper()
		hints := open(t, database, "watched").Watch(ctx, topic)
		<-hints
		if err := change(); err != nil {
			t.Fatal(err)
		}
		if _, ok := <-hints; !ok {
			t.Fatalf("no notification on topic %s", topic)
		}
	}
	expectNotification(barrier.TopicHead, func() error {
		_, err := writer.SetRoster(ctx, 0, []barrier.MemberID{"a"})
		return err
	})
	expectNotification(barrier.TopicVotes, func() error {
		_, err := writer.Join(ctx, "a", "boot", 0)
		return err
	})
	rollout, err := writer.Propose(ctx, barrier.Proposal{ID: barrier.NewRolloutID(), Proposer: "test", Digest: "test:1", RosterRevision: 1})
	if err != nil {
		t.Fatal(err)
	}
	expectNotification(barrier.TopicVotes, func() error { return writer.Ack(ctx, rollout.Ref, "a", "boot", "built") })
}

//go:build integration

package sqlstore_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/barrier"
)

// However many watch, one connection listens; when it is cut, all are woken once it is back.
func TestIntegrationWatchOneConnection(t *testing.T) {
	url := allDatabases[1].url(t)
	migrate(t, url)
	raw := allDatabases[1].raw(t, url)
	c := newCohort(t, open(t, url, "c"), 1)
	other := open(t, url, "c")
	const watchers = 50
	var all []<-chan struct{}
	for i := range watchers {
		topic := []barrier.Topic{barrier.TopicHead, barrier.TopicVotes}[i%2]
		all = append(all, other.Watch(t.Context(), topic))
	}
	for _, w := range all {
		hinted(t, w, "that it watches")
	}
	listening := `FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN %'`
	var n int
	c.ok(raw.QueryRowContext(c.ctx, `SELECT count(*) `+listening).Scan(&n))
	if n != 1 {
		t.Errorf("%d connections listen", n)
	}
	for _, w := range all {
		drain(w)
	}
	if _, err := raw.ExecContext(c.ctx, `SELECT pg_terminate_backend(pid, 10000) `+listening); err != nil {
		t.Fatal(err)
	}
	for _, w := range all {
		hinted(t, w, "that it listens again")
	}
	c.propose(0)
	hinted(t, all[0], "of a proposal after the cut")
}

//go:build integration

package store

import (
	"errors"
	"fmt"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestIntegrationIdleLimitGrowsWithTheWork(t *testing.T) {
	ctx, url := t.Context(), testpg.URL(t)
	if err := Migrate(ctx, url); err != nil {
		t.Fatal(err)
	}
	db, err := Open(ctx, url)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	payload := func(size int) func(querier) error {
		return func(q querier) error {
			_, err := q.putPayload(ctx, make([]byte, size))
			return err
		}
	}
	id := func(i int) zone.ID { return zone.ID(fmt.Sprintf("00000000-0000-7000-8000-%012d", i)) }
	manyZones := func(q querier) error {
		var r model.ZoneRecord
		for i := range zonesPerSecond {
			r.Changed = append(r.Changed, model.ChangedZone{Zone: id(i), Action: snapshot.ActionAdd})
		}
		// The zones do not exist, so foreign keys must not be checked.
		if _, err := q.exec(ctx, `SET LOCAL session_replication_role = replica`); err != nil {
			return err
		}
		return q.recordZones(ctx, 1, "", &r)
	}
	readMany := func(q querier) error {
		c := db.newConfiguration()
		for i := range zonesPerSecond {
			c.addFresh(id(i), nil, new(snapshot.ZoneInput))
		}
		return c.readFresh(ctx, q)
	}
	errRollBack := errors.New("roll back")
	for _, c := range []struct {
		name, before, want string
		work               func(querier) error
	}{
		{"small payload", "60s", "1min", payload(1 << 20)},
		{"large payload", "60s", "62s", payload(2 * payloadBytesPerSecond)},
		{"many zones", "60s", "61s", manyZones},
		{"reading many zones", "60s", "61s", readMany},
		{"no limit", "0", "0", payload(2 * payloadBytesPerSecond)},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got string
			err := db.write(ctx, func(q querier) error {
				if _, err := q.exec(ctx, `SELECT set_config('idle_in_transaction_session_timeout', $1, true)`, c.before); err != nil {
					return err
				}
				if err := c.work(q); err != nil {
					return err
				}
				if err := q.row(ctx, `SHOW idle_in_transaction_session_timeout`).Scan(&got); err != nil {
					return err
				}
				return errRollBack
			})
			if !errors.Is(err, errRollBack) {
				t.Fatal(err)
			}
			if got != c.want {
				t.Errorf("the limit is %s, want %s", got, c.want)
			}
		})
	}
}

package controlhost

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/store"
)

// cohortName is the name of the edge node cohort in the database.
const cohortName = "nodes"

// decider maps a rollout transition to changes in the control plane's tables. It is implemented by
// rollout.Decider.Decided.
type decider func(context.Context, rollout.DecisionFacts) (rollout.Decision, error)

// openCohort opens the rollout store on db's connections so that both can be updated in one
// transaction. Each rollout transition calls decided, then trace. Neither is called before the
// caller first changes the cohort.
func openCohort(ctx context.Context, db *store.DB, decided decider, trace func(*barrier.Rollout)) (*sqlstore.Store, error) {
	writer, reader := db.Pools()
	cohort, err := sqlstore.New(ctx, writer, sqlstore.Dialect(db.Kind()), cohortName, sqlstore.ReadFrom(reader),
		sqlstore.OnChange(func(ctx context.Context, tx *sql.Tx, before, after barrier.Head) error {
			if err := db.DecideIn(ctx, tx, before, after, decided); err != nil {
				return err
			}
			trace(after.Rollout)
			return nil
		}))
	if schema := (*sqlstore.SchemaError)(nil); errors.As(err, &schema) && schema.Have < schema.Want {
		return nil, fmt.Errorf("%w: run gdn migrate", err)
	}
	if err != nil {
		return nil, err
	}
	db.JoinCohort(func(tx *sql.Tx) store.CohortTx { return cohort.In(tx) })
	return cohort, nil
}

// newCoordinator returns a coordinator that decides rollouts while this process holds the lease.
func (c *Control) newCoordinator() *barrier.Coordinator {
	const most = barrier.MaxNameBytes / 2 // leave space for a random suffix
	holder := host.Instance(c.Addr())
	return barrier.NewCoordinator(c.plane.Rollout().Decider.Supervise(barrier.CoordinatorOptions{
		Store: noting{c.cohort, &c.rollouts}, Leases: c.cohort, Holder: holder[:min(len(holder), most)], Lease: c.cfg.Lease, Logger: c.cfg.Logger,
		Shared: c.sharing.Shared,
	}))
}

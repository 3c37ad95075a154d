package controlhost

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/seal"
)

// readiness implements the /readyz checks for schema version and signing key.
type readiness struct {
	db       *store.DB
	schema   schemas // versions at startup, which this build expects
	versions *live.Versions

	mu sync.Mutex
	// The verification result is cached per activation, because verifying a large artefact is
	// slow and /readyz is unauthenticated.
	activation seal.SignedActivation
	refused    string
}

// schemas holds the schema versions of the control plane and rollout tables.
type schemas struct{ control, cohort int64 }

func (s schemas) String() string { return fmt.Sprintf("%d.%d", s.control, s.cohort) }

func schemasOf(ctx context.Context, db *store.DB) (s schemas, err error) {
	if s.control, err = db.SchemaVersion(ctx); err != nil {
		return s, err
	}
	_, reader := db.Pools()
	s.cohort, err = sqlstore.SchemaVersion(ctx, reader, sqlstore.Dialect(db.Kind()))
	return s, err
}

func (r *readiness) problems(ctx context.Context) []client.Problem {
	have, err := schemasOf(ctx, r.db)
	switch {
	case err != nil:
		return []client.Problem{{Object: "database", Code: "database_unavailable", Message: "the database is unavailable"}}
	case have != r.schema:
		return []client.Problem{{
			Object: "database", Code: "schema_changed",
			Message: fmt.Sprintf("the database schema changed to version %s, but this process uses version %s; "+
				"restart the process, or upgrade gdn", have, r.schema),
		}}
	}
	refused, err := r.artefact(ctx)
	if err != nil {
		return []client.Problem{{Object: "database", Code: "database_unavailable", Message: "the database is unavailable"}}
	}
	if refused != "" {
		return []client.Problem{{
			Object: "live artefact", Code: "signing_key_mismatch",
			Message: refused + "; check GUARDYN_CONFIG_SIGNING_KEY, or keep the old public key in GUARDYN_CONFIG_PUBLIC_KEYS until you have run gdn keys reseal",
		}}
	}
	return nil
}

// artefact verifies the live artefact with the trusted keys, or with this process's key if none are
// set. It returns the reason for a failure, or "".
func (r *readiness) artefact(ctx context.Context) (refused string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	row, err := r.db.Live(ctx)
	if errors.Is(err, model.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	// Version numbers can repeat after a failover, so the cache key is the signed activation.
	if row.Activation == r.activation {
		return r.refused, nil
	}
	refused, err = r.versions.VerifyStored(ctx, row)
	// Damage is no obstacle: the service is ready, so it has an intact copy.
	if err != nil && !errors.Is(err, archive.ErrDamaged) {
		return "", err
	}
	r.activation, r.refused = row.Activation, refused
	return refused, nil
}

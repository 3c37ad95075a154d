package store

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// prunePlan chooses the versions that one run prunes.
type prunePlan struct {
	history.Pruning
	// automatic marks a run of the cluster's retention, which also retains each version that was live
	// at any time since Before.
	automatic bool

	inUse    map[uint64]bool // needed by nodes, a rollout or a bake at some time during the run
	lastSeen [2]int64        // the epoch and generation of the newest activation in inUse
	live     uint64          // when the run began

	versions    []plannedVersion // newest first
	firstRecent uint64           // the oldest version that was created since Before, or past the newest
	zones       zoneRetention
	returns     []reactivation
	prunable    []uint64 // newest first
	auditBefore time.Time
}

type plannedVersion struct {
	version, parent uint64
	created         time.Time
	pruned          bool
}

// A reactivation made a version live in place of a newer one, or for a second time.
type reactivation struct {
	from, to uint64
	recent   bool
}

func newPrunePlan(p history.Pruning) *prunePlan {
	return &prunePlan{Pruning: p, inUse: map[uint64]bool{}, zones: newZoneRetention()}
}

// readInUse takes the publishers' locks, and adds to p.inUse.
func (p *prunePlan) readInUse(ctx context.Context, q querier) error {
	candidate, err := q.lockPublishers(ctx)
	if err != nil {
		return err
	}
	err = q.each(ctx, func(r *sql.Rows) error {
		var version, parent uint64
		var live bool
		err := r.Scan(&version, &parent, &live)
		p.inUse[version], p.inUse[parent] = true, true
		if live && p.live == 0 {
			p.live = version
		}
		return err
	}, `SELECT version, parent_version, TRUE FROM edge.snapshot WHERE activated_at IS NOT NULL
		UNION ALL SELECT version, parent_version, FALSE FROM edge.snapshot WHERE version = $1`, int64(candidate))
	if err != nil {
		return err
	}
	// A bake needs its version and the one that it would roll back to.
	err = q.each(ctx, func(r *sql.Rows) error {
		var o rollout.Observation
		var id string
		var proposed uint64
		err := r.Scan(jsonColumn{&o}, &id, &proposed)
		p.inUse[o.Base], p.inUse[proposed], p.inUse[rollout.WatchedVersion(id)] = true, true, true
		return err
	}, `SELECT o.terms, o.id, coalesce(r.version, 0) FROM edge.observation o LEFT JOIN edge.rollout r ON r.id = o.id WHERE o.open`)
	if err != nil {
		return err
	}
	// A version may have been live only between two transactions of the run.
	query, args := `WHERE (epoch, generation) > ($1, $2) ORDER BY epoch, generation`, []any{p.lastSeen[0], p.lastSeen[1]}
	if p.lastSeen == [2]int64{} {
		query, args = `ORDER BY epoch DESC, generation DESC LIMIT 1`, nil
	}
	return q.each(ctx, func(r *sql.Rows) error {
		var version uint64
		err := r.Scan(&p.lastSeen[0], &p.lastSeen[1], &version)
		p.inUse[version] = true
		return err
	}, `SELECT epoch, generation, version FROM edge.activation `+query, args...)
}

// lockPublishers takes the locks of every publisher, and returns the version of the open rollout or 0.
func (q querier) lockPublishers(ctx context.Context) (candidate uint64, err error) {
	err = q.withCohort(ctx, func(c CohortTx) error {
		row, err := c.Current(ctx)
		if ro := row.Rollout; ro != nil && ro.Open() {
			candidate = ro.Version
		}
		return err
	})
	joined := !errors.Is(err, errNoCohort)
	if err == nil || !joined {
		err = q.lockPlatform(ctx)
	}
	if err == nil && !joined {
		// Without the cohort, assume that the newest rollout is open.
		err = q.row(ctx, `SELECT coalesce((SELECT version FROM edge.rollout ORDER BY epoch DESC, generation DESC LIMIT 1), 0)`).Scan(&candidate)
	}
	return candidate, err
}

// choose sets p.prunable and p.auditBefore. It holds no lock.
func (p *prunePlan) choose(ctx context.Context, q querier) error {
	if err := p.readVersions(ctx, q); err != nil {
		return err
	}
	heads, quota := []uint64{p.live}, manualQuota(p.Keep)
	if p.automatic {
		if err := p.readActivations(ctx, q); err != nil {
			return err
		}
		quota = automaticQuota
		// A recent rollback may be undone, so the zones keep their versions on both sides of it.
		for _, r := range p.returns {
			if r.recent && r.to < p.firstRecent && !slices.Contains(heads, r.from) {
				heads = append(heads, r.from)
			}
		}
	}
	for _, head := range heads {
		if err := p.zones.read(ctx, q, head, quota); err != nil {
			return err
		}
	}
	p.auditBefore = p.Before
	seen := 0
	for _, v := range p.versions {
		if v.pruned {
			continue
		}
		seen++
		switch expired := seen > p.Keep && v.created.Before(p.Before) && !p.inUse[v.version]; {
		case !expired && v.created.Before(p.auditBefore):
			p.auditBefore = v.created
		case !expired:
		case !p.zones.content[v.version]: // the last versions of a quiet zone do not hold the audit log back
			p.prunable = append(p.prunable, v.version)
		}
	}
	return nil
}

func (p *prunePlan) readVersions(ctx context.Context, q querier) error {
	return q.each(ctx, func(r *sql.Rows) error {
		var v plannedVersion
		err := r.Scan(&v.version, &v.parent, timeColumn{&v.created}, &v.pruned)
		if len(p.versions) == 0 {
			p.firstRecent = v.version + 1
		}
		if !v.created.Before(p.Before) {
			p.firstRecent = v.version
		}
		p.versions = append(p.versions, v)
		return err
	}, `SELECT version, parent_version, created_at, pruned_at IS NOT NULL FROM edge.snapshot ORDER BY version DESC`)
}

// readActivations sets p.returns, and adds the old versions that were recently live to p.inUse.
func (p *prunePlan) readActivations(ctx context.Context, q querier) error {
	var previous, highest uint64
	return q.each(ctx, func(r *sql.Rows) error {
		var version uint64
		var at time.Time
		if err := r.Scan(&version, timeColumn{&at}); err != nil {
			return err
		}
		recent := !at.Before(p.Before)
		if recent && min(version, previous) < p.firstRecent {
			p.inUse[version], p.inUse[previous] = true, true
		}
		if version <= highest && version != previous {
			p.returns = append(p.returns, reactivation{from: previous, to: version, recent: recent})
		}
		previous, highest = version, max(highest, version)
		return nil
	}, `SELECT version, at FROM edge.activation ORDER BY epoch, generation`)
}

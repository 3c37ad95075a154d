package history

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/text/duration"
)

const day = 24 * time.Hour

// Limits and intervals of retention.
const (
	// ZoneVersionsRetained is the number of each zone's last versions that are retained at any age.
	ZoneVersionsRetained = 10
	// expiryInterval is the time between two runs in the cluster. Each reads the whole history.
	expiryInterval = 6 * time.Hour
	upkeepInterval = 10 * time.Minute
	// The growth of the database is its average over growthPeriod, and is unknown for leastGrowthPeriod.
	growthPeriod      = 7 * day
	leastGrowthPeriod = time.Hour
)

// RetentionStore holds the cluster setting retention, and deletes what has expired.
type RetentionStore interface {
	// Period returns the setting, or 0 if it is off.
	Period(ctx context.Context) (time.Duration, error)
	// SetPeriod changes the setting, and lets the next Claim succeed.
	SetPeriod(ctx context.Context, period time.Duration, a model.AuditEntry) error
	// Claim records a run at now, unless one was recorded after notSince.
	Claim(ctx context.Context, now, notSince time.Time) (claimed bool, err error)
	// Expire is like Store.Prune, but retains the versions that were live since p.Before, and more of
	// each zone. It also deletes the rows of pruned versions.
	Expire(ctx context.Context, p Pruning) (PruneResult, error)
	// Size returns the size of the database, and its oldest sample or the zero value.
	Size(ctx context.Context) (bytes int64, oldest SizeSample, err error)
	// AddSample stores the first sample of each hour, and deletes those before expired.
	AddSample(ctx context.Context, s SizeSample, expired time.Time) error
}

// SizeSample is the size of the database at one time.
type SizeSample struct {
	At    time.Time
	Bytes int64
}

// Retention deletes old versions in the background, and measures the database.
type Retention struct {
	store RetentionStore
	clock *model.Clock
	log   *slog.Logger
	audit *access.AuditLog

	failed bool // the last run of this process; only Upkeep uses it
}

// ParseRetention returns the period that a value of the setting selects, or 0 for off.
func ParseRetention(text string) (time.Duration, error) {
	// Unlike other settings, it has no default for an empty value, which could start deletions by accident.
	if text == "off" {
		return 0, nil
	}
	period, err := duration.Parse(text)
	if err != nil || period < live.MinRetention || period%day != 0 {
		return 0, model.Malformed("", "retention", "retention_invalid", "invalid retention %.140q: want off, or whole days such as 30d", text)
	}
	return period, nil
}

// Setting returns the cluster setting, as in "30d" or "off" (operator).
func (s *Retention) Setting(ctx context.Context, p model.Principal) (string, error) {
	if err := model.RequireOperator(p); err != nil {
		return "", err
	}
	period, err := s.store.Period(ctx)
	return formatRetention(period), err
}

func formatRetention(period time.Duration) string {
	if period == 0 {
		return "off"
	}
	return fmt.Sprintf("%dd", period/day)
}

// Set changes the cluster setting to a value that ParseRetention accepts (operator).
func (s *Retention) Set(ctx context.Context, p model.Principal, text string) error {
	if err := model.RequireOperator(p); err != nil {
		return err
	}
	period, err := ParseRetention(text)
	if err != nil {
		return err
	}
	a := s.audit.Entry(p, "", "cluster.retention", "cluster")
	a.Detail = model.AuditDetail(map[string]any{"retention": formatRetention(period)})
	return s.store.SetPeriod(ctx, period, a)
}

// Storage describes the database.
type Storage struct {
	Bytes        int64
	GrowthPerDay *int64 // nil until it has been observed
	Retention    string
}

// Storage returns the size and growth of the database (operator).
func (s *Retention) Storage(ctx context.Context, p model.Principal) (Storage, error) {
	setting, err := s.Setting(ctx, p)
	if err != nil {
		return Storage{}, err
	}
	bytes, oldest, err := s.store.Size(ctx)
	if err != nil {
		return Storage{}, err
	}
	storage := Storage{Bytes: bytes, Retention: setting}
	if observed := s.clock.DatabaseNow().Sub(oldest.At); !oldest.At.IsZero() && observed >= leastGrowthPeriod {
		storage.GrowthPerDay = new(int64(float64(bytes-oldest.Bytes) * float64(day) / float64(observed)))
	}
	return storage, nil
}

// Run calls Upkeep periodically until ctx is done.
func (s *Retention) Run(ctx context.Context) {
	for wait.Sleep(ctx, upkeepInterval) {
		if err := s.Upkeep(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn("could not apply the retention of the history; will retry", "error", err)
		}
	}
}

// Upkeep deletes the expired versions if that is due, and records the size of the database. It must
// not be called concurrently.
func (s *Retention) Upkeep(ctx context.Context) error {
	if err := s.clock.CheckSkew(); err != nil {
		return err
	}
	now := s.clock.DatabaseNow().UTC()
	expireErr := s.expire(ctx, now)
	s.failed = expireErr != nil
	bytes, _, err := s.store.Size(ctx)
	if err == nil {
		err = s.store.AddSample(ctx, SizeSample{At: now, Bytes: bytes}, now.Add(-growthPeriod))
	}
	return errors.Join(expireErr, err)
}

func (s *Retention) expire(ctx context.Context, now time.Time) error {
	period, err := s.store.Period(ctx)
	if err != nil || period == 0 {
		return err
	}
	notSince := now.Add(-expiryInterval)
	if s.failed { // the recorded run is this process's own
		notSince = now.Add(-upkeepInterval)
	}
	claimed, err := s.store.Claim(ctx, now, notSince)
	if err != nil || !claimed {
		return err
	}
	res, err := s.store.Expire(ctx, newPruning(s.audit, model.Principal{}, PruneRequest{OlderThan: period}, now))
	if err == nil && len(res.Versions) > 0 {
		s.log.Info("deleted old versions", "versions", len(res.Versions), "bytes", res.Bytes, "retention", formatRetention(period))
	}
	return err
}

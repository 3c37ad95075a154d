package bridgehost

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

// pendingSource is a source.Source whose calls fail until its database is open.
type pendingSource struct {
	*pending[source.Source]
	scheme string
}

// resumeSource is like openSource, but tolerates an outage.
func resumeSource(ctx context.Context, cfg BridgeConfig) (source.Source, error) {
	open := func(ctx context.Context) (source.Source, error) { return openSource(ctx, cfg.Source, cfg.Name) }
	if scheme(cfg.Source) == "file" {
		return open(ctx)
	}
	p, err := openEventually(ctx, cfg, cfg.Source, open)
	if err != nil {
		return nil, err
	}
	return pendingSource{p, scheme(cfg.Source)}, nil
}

func (pendingSource) Shared() bool { return true }

func (p pendingSource) String() string {
	name, err := query(p.pending, func(s source.Source) (string, error) { return s.String(), nil })
	if err != nil {
		return p.scheme // the URL may contain a password
	}
	return name
}

func (p pendingSource) Read(ctx context.Context) (source.Stored, error) {
	return query(p.pending, func(s source.Source) (source.Stored, error) { return s.Read(ctx) })
}

func (p pendingSource) SaveIfVersion(ctx context.Context, version uint64, body []byte) (source.Stored, error) {
	return query(p.pending, func(s source.Source) (source.Stored, error) { return s.SaveIfVersion(ctx, version, body) })
}

func (p pendingSource) CreateIfAbsent(ctx context.Context, body []byte) (source.Stored, error) {
	return query(p.pending, func(s source.Source) (source.Stored, error) { return s.CreateIfAbsent(ctx, body) })
}

// pendingStore is a rollout store whose calls fail until its database is open.
type pendingStore struct{ *pending[*cohortStore] }

// resumeCohortStore is like openCohortStore, but tolerates an outage.
func resumeCohortStore(ctx context.Context, cfg BridgeConfig) (*cohortStore, error) {
	p, err := openEventually(ctx, cfg, cfg.RolloutStore, func(ctx context.Context) (*cohortStore, error) {
		return openCohortStore(ctx, cfg.RolloutStore, cfg.Cohort)
	})
	if err != nil {
		return nil, err
	}
	s := pendingStore{p}
	return &cohortStore{s, s, s, p.Close}, nil
}

func (p pendingStore) Watch(ctx context.Context, t barrier.Topic) <-chan struct{} {
	hints := make(chan struct{}, 1)
	go func() {
		defer close(hints)
		select {
		case <-p.opened:
		case <-ctx.Done():
			return
		}
		for range p.value.Watch(ctx, t) {
			select {
			case hints <- struct{}{}:
			default:
			}
		}
	}()
	return hints
}

func (p pendingStore) Current(ctx context.Context) (barrier.Row, error) {
	return query(p.pending, func(s *cohortStore) (barrier.Row, error) { return s.Current(ctx) })
}

func (p pendingStore) Look(ctx context.Context, m barrier.MemberID) (barrier.View, error) {
	return query(p.pending, func(s *cohortStore) (barrier.View, error) { return s.Look(ctx, m) })
}

func (p pendingStore) Join(ctx context.Context, m barrier.MemberID, boot barrier.BootID, incarnation uint64) (barrier.Registration, error) {
	return query(p.pending, func(s *cohortStore) (barrier.Registration, error) { return s.Join(ctx, m, boot, incarnation) })
}

func (p pendingStore) Ack(ctx context.Context, r barrier.Ref, m barrier.MemberID, boot barrier.BootID, buildDigest string) error {
	return p.do(func(s *cohortStore) error { return s.Ack(ctx, r, m, boot, buildDigest) })
}

func (p pendingStore) Nack(ctx context.Context, r barrier.Ref, m barrier.MemberID, boot barrier.BootID, reason string) error {
	return p.do(func(s *cohortStore) error { return s.Nack(ctx, r, m, boot, reason) })
}

func (p pendingStore) Converge(ctx context.Context, r barrier.Ref, m barrier.MemberID, boot barrier.BootID, detail string) error {
	return p.do(func(s *cohortStore) error { return s.Converge(ctx, r, m, boot, detail) })
}

func (p pendingStore) Withdraw(ctx context.Context, r barrier.Ref, m barrier.MemberID, boot barrier.BootID, reason string) error {
	return p.do(func(s *cohortStore) error { return s.Withdraw(ctx, r, m, boot, reason) })
}

func (p pendingStore) Revert(ctx context.Context, r barrier.Ref, by barrier.Authority, reason string) error {
	return p.do(func(s *cohortStore) error { return s.Revert(ctx, r, by, reason) })
}

func (p pendingStore) Claim(ctx context.Context, t barrier.Token) error {
	return p.do(func(s *cohortStore) error { return s.Claim(ctx, t) })
}

func (p pendingStore) Commit(ctx context.Context, r barrier.Ref, t barrier.Token) error {
	return p.do(func(s *cohortStore) error { return s.Commit(ctx, r, t) })
}

func (p pendingStore) Abort(ctx context.Context, r barrier.Ref, by barrier.Authority, reason string) error {
	return p.do(func(s *cohortStore) error { return s.Abort(ctx, r, by, reason) })
}

func (p pendingStore) Confirm(ctx context.Context, r barrier.Ref, t barrier.Token) error {
	return p.do(func(s *cohortStore) error { return s.Confirm(ctx, r, t) })
}

func (p pendingStore) Propose(ctx context.Context, proposal barrier.Proposal) (barrier.Rollout, error) {
	return query(p.pending, func(s *cohortStore) (barrier.Rollout, error) { return s.Propose(ctx, proposal) })
}

func (p pendingStore) SetRoster(ctx context.Context, revision uint64, members []barrier.MemberID) (barrier.Roster, error) {
	return query(p.pending, func(s *cohortStore) (barrier.Roster, error) { return s.SetRoster(ctx, revision, members) })
}

func (p pendingStore) AdoptBaseline(ctx context.Context, baseline barrier.Pointer) (barrier.BaselineOutcome, error) {
	return query(p.pending, func(s *cohortStore) (barrier.BaselineOutcome, error) { return s.AdoptBaseline(ctx, baseline) })
}

func (p pendingStore) Acquire(ctx context.Context, holder string, ttl time.Duration) (barrier.Lease, error) {
	return query(p.pending, func(s *cohortStore) (barrier.Lease, error) { return s.Acquire(ctx, holder, ttl) })
}

func (p pendingStore) Renew(ctx context.Context, l barrier.Lease) error {
	return p.do(func(s *cohortStore) error { return s.Renew(ctx, l) })
}

func (p pendingStore) Release(ctx context.Context, l barrier.Lease) error {
	return p.do(func(s *cohortStore) error { return s.Release(ctx, l) })
}

func (p pendingStore) Put(ctx context.Context, d barrier.Digest, artefact []byte) error {
	return p.do(func(s *cohortStore) error { return s.Put(ctx, d, artefact) })
}

func (p pendingStore) Get(ctx context.Context, d barrier.Digest) ([]byte, error) {
	return query(p.pending, func(s *cohortStore) ([]byte, error) { return s.Get(ctx, d) })
}

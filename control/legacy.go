package control

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane"
)

// adapt presents a Store as the control plane needs it. This is the only place that knows about the
// optional interfaces: each one that st lacks is replaced with a fallback.
func adapt(st Store) (controlplane.Stores, controlplane.Tables) {
	full := &fullStore{
		Store:            st,
		AccountStore:     optional[AccountStore](st, noAccounts{}),
		AuditSearchStore: optional[AuditSearchStore](st, noAuditSearch{}),
		AutoPublishStore: optional[AutoPublishStore](st, noAutoPublish{}),
		EvidenceStore:    optional[EvidenceStore](st, noEvidence{}),
		HistoryStore:     optional[HistoryStore](st, noHistory{st}),
		NodeTokenStore:   optional[NodeTokenStore](st, noNodeTokens{}),
		RetentionStore:   optional[RetentionStore](st, noRetention{}),
		SessionStore:     optional[SessionStore](st, noSessions{}),
		StageStore:       optional[StageStore](st, noStages{}),
		SyncStore:        optional[SyncStore](st, noSync{}),
		TrafficStore:     optional[TrafficStore](st, noTraffic{}),
	}
	tables := controlplane.Tables{Certificates: noCertificates{}, Index: unindexed{full}}
	if db, ok := st.(interface{ Tables() controlplane.Tables }); ok {
		// With an archive, the first apply after a recovery can need AcceptDisruption. Callers of this
		// package do not expect that.
		tables = db.Tables()
		tables.Archive = nil
		tables.Finder = nil // it would bypass a wrapper's ReadConfiguration
		// A wrapper's Publish and ProposeRollout must see the versions that the queue builds too.
		tables.Queue = controlplane.CommitThrough(tables.Queue, full)
	}
	if db, ok := st.(interface{ Certificates() CertificateStore }); ok {
		tables.Certificates = db.Certificates()
	}
	return controlplane.Stores{Access: full, Live: full, Edit: full, Fleet: full, Publish: full, Changes: full}, tables
}

func optional[T any](st Store, fallback T) T {
	if v, ok := st.(T); ok {
		return v
	}
	return fallback
}

// fullStore is a Store with every optional interface.
type fullStore struct {
	Store
	AccountStore
	AuditSearchStore
	AutoPublishStore
	EvidenceStore
	HistoryStore
	NodeTokenStore
	RetentionStore
	SessionStore
	StageStore
	SyncStore
	TrafficStore
}

// ProposeRollout refuses stages that the store would ignore.
func (s *fullStore) ProposeRollout(ctx context.Context, n NewRollout) (barrier.Rollout, error) {
	if _, missing := s.StageStore.(noStages); missing && n.Stages != nil {
		return barrier.Rollout{}, stagesUnsupported("stages")
	}
	return s.Store.ProposeRollout(ctx, n)
}

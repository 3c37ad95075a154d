package control

import (
	"context"
	"errors"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/managed"
	"github.com/guardyn-edge/guardyn/zone"
)

// The types in this file stand in for the optional interfaces that a custom Store lacks.

type noAccounts struct{}

func (noAccounts) SetOperator(context.Context, string, bool, AuditEntry) error {
	return ErrStoreUnsupported
}

func (noAccounts) DeleteUser(context.Context, string, AuditEntry) error {
	return ErrStoreUnsupported
}

func (noAccounts) DeleteWorkspace(context.Context, string, []ZoneChange, AuditEntry) error {
	return ErrStoreUnsupported
}

func (noAccounts) DeletePlan(context.Context, string, AuditEntry) error {
	return ErrStoreUnsupported
}

func (noAccounts) CountZones(context.Context, string) (int, error) {
	return 0, ErrStoreUnsupported
}

func (noAccounts) WorkspaceMembers(context.Context, string) ([]WorkspaceMember, error) {
	return nil, ErrStoreUnsupported
}

func (noAccounts) PutWorkspaceMember(context.Context, string, User, Role, int, AuditEntry) error {
	return ErrStoreUnsupported
}

func (noAccounts) RecoverOperator(context.Context, User, Token, AuditEntry) error {
	return ErrStoreUnsupported
}

type noAuditSearch struct{}

func (noAuditSearch) SearchAudit(context.Context, string, AuditFilter, Page) ([]AuditEntry, error) {
	return nil, ErrStoreUnsupported
}

func (noAuditSearch) ZoneEditors(context.Context, string, zone.Name, time.Time) ([]string, error) {
	return nil, nil
}

type noAutoPublish struct{}

func (noAutoPublish) AutoPublishOverrides(context.Context) (map[string]string, error) {
	return nil, ErrHistoryUnsupported
}

func (noAutoPublish) SetAutoPublish(context.Context, string, string, AuditEntry) error {
	return ErrHistoryUnsupported
}

func (noAutoPublish) ClaimAutoPublish(context.Context, uint64, time.Time, time.Time) (bool, error) {
	return false, ErrHistoryUnsupported
}

func (noAutoPublish) WithholdZones(context.Context, []ZoneAttempt) error {
	return ErrHistoryUnsupported
}

type noEvidence struct{}

func (noEvidence) AddPreview(context.Context, Observation, string) error {
	return errors.Join(
		model.Malformed("", "impact", "impact_unavailable", "this control plane's store does not support replay"),
		ErrStoreUnsupported)
}

func (noEvidence) SignedPreview(context.Context, string) (string, error) {
	return "", ErrNoRoute
}

func (noEvidence) DeletePreview(context.Context, string) error {
	return ErrNoRoute
}

func (noEvidence) Observation(context.Context, string) (Observation, error) {
	return Observation{}, ErrNoRoute
}

func (noEvidence) OpenObservations(context.Context) ([]Observation, error) {
	return nil, ErrNoRoute
}

func (noEvidence) ObservedEvidence(context.Context, string) (RolloutEvidence, map[string]EvidenceReport, error) {
	return RolloutEvidence{}, nil, ErrNoRoute
}

func (noEvidence) UpdateObservation(context.Context, string, func(*Observation, *RolloutEvidence)) error {
	return ErrNoRoute
}

func (noEvidence) PutEvidenceReport(context.Context, string, string, EvidenceReport) error {
	return ErrNoRoute
}

type noNodeTokens struct{}

func (noNodeTokens) NodeTokens(context.Context) (map[[32]byte]Principal, error) {
	return nil, nil
}

type noRetention struct{}

func (noRetention) Prune(context.Context, Pruning) (PruneResult, error) {
	return PruneResult{}, ErrHistoryUnsupported
}

type noSessions struct{}

func (noSessions) CreateSession(context.Context, Session, AuditEntry) error {
	return ErrStoreUnsupported
}

func (noSessions) SessionOwner(context.Context, [32]byte, bool, time.Time) (Token, Principal, error) {
	return Token{}, Principal{}, ErrNotFound
}

func (noSessions) DeleteSession(context.Context, [32]byte, ...AuditEntry) error {
	return ErrStoreUnsupported
}

func (noSessions) SetSessionWorkspace(context.Context, [32]byte, string) error {
	return ErrStoreUnsupported
}

func (noSessions) UserWorkspaces(context.Context, string) ([]SessionWorkspace, error) {
	return nil, nil
}

func (noSessions) SyncIdentity(context.Context, string, string, User, Grants, AuditEntry) (User, error) {
	return User{}, ErrStoreUnsupported
}

type noStages struct{}

func (noStages) RolloutStages(context.Context, barrier.RolloutID) (barrier.Stages, error) {
	return barrier.Stages{}, nil
}

func (noStages) StartedStages(context.Context, barrier.RolloutID) (int, error) {
	return 0, nil
}

func (noStages) StartStage(context.Context, barrier.Ref, barrier.Token, int, AuditEntry) error {
	return ErrStoreUnsupported
}

func (noStages) NodeLabels(context.Context) (map[string]map[string]string, error) {
	return nil, nil
}

func (noStages) ChangeNodeLabels(context.Context, string, map[string]string, AuditEntry) error {
	return stagesUnsupported("labels")
}

func stagesUnsupported(object string) error {
	return model.Malformed("", object, "rollout_unavailable", "this control plane's store does not support stages or node labels")
}

type noSync struct{}

func (noSync) ReadZone(context.Context, string, zone.ID) (ZoneContent, error) {
	return ZoneContent{}, ErrSyncUnsupported
}

func (noSync) ChangeZones(context.Context, string, []ZoneChange) error {
	return ErrSyncUnsupported
}

type noTraffic struct{}

func (noTraffic) PutTraffic(context.Context, string, int64, int64, map[string]TrafficSummary) error {
	return nil
}

func (noTraffic) ZoneTraffic(context.Context, zone.ID) (map[int64]TrafficSummary, error) {
	return nil, ErrStoreUnsupported
}

func (noTraffic) Reactivations(context.Context, time.Time, int) ([]Reactivation, error) {
	return nil, ErrStoreUnsupported
}

type noCertificates struct{}

func (noCertificates) RecordsAfter(context.Context, uint64, int) (managed.Page, error) {
	return managed.Page{}, ErrNoRoute
}

func (noCertificates) Hosts(context.Context, string) ([]certstate.Host, error) { return nil, nil }

func (noCertificates) ReportChallenges(context.Context, string, []uint64) error { return ErrNoRoute }

func (noCertificates) RequestRenewal(context.Context, certstate.Key, AuditEntry) error {
	return ErrStoreUnsupported
}

// noHistory substitutes for a missing HistoryStore. It supports publishing the whole platform.
type noHistory struct{ audit AuditStore }

// ZoneOwners finds only deleted zones, in the newest 100 pages of the audit log.
func (h noHistory) ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error) {
	owners := map[zone.ID]string{}
	page := Page{Limit: MaxPage}
	for n := 0; n < 100 && len(ids) > 0; n++ {
		rows, err := h.audit.ListAudit(ctx, "", page)
		if err != nil || len(rows) == 0 {
			return owners, err
		}
		for _, a := range rows {
			var d struct {
				ID zone.ID `json:"zone_id"`
			}
			if a.Action == model.ActionZoneDelete && json.Unmarshal([]byte(a.Detail), &d) == nil {
				owners[d.ID] = a.Workspace
			}
			page.After = a.ID
		}
		for len(ids) > 0 && owners[ids[0]] != "" {
			ids = ids[1:]
		}
	}
	return owners, nil
}

func (noHistory) ZonesNamed(context.Context, zone.Name) (map[zone.ID]string, error) {
	return nil, ErrHistoryUnsupported
}

func (noHistory) ZoneVersions(context.Context, []zone.ID, Page) ([]ZoneVersion, error) {
	return nil, ErrHistoryUnsupported
}

func (noHistory) LastZoneVersion(context.Context, []zone.ID, uint64) (ZoneVersion, error) {
	return ZoneVersion{}, ErrNotFound
}

func (noHistory) ZoneSource(context.Context, zone.ID, string, uint64) (string, error) {
	return "", ErrHistoryUnsupported
}

func (noHistory) ZoneAttempts(context.Context, []zone.ID) ([]ZoneAttempt, error) { return nil, nil }

func (noHistory) Endorsements(context.Context) ([]string, error) { return nil, nil }

func (noHistory) AddEndorsement(context.Context, string) error { return nil }

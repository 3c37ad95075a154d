package control

import (
	"github.com/guardyn-edge/guardyn/internal/controlplane"
	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/edit"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/history"
	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/controlplane/status"
)

// Types of package model.
type (
	AheadNode         = model.AheadNode
	AheadNodeError    = model.AheadNodeError
	AuditEntry        = model.AuditEntry
	ChangedZone       = model.ChangedZone
	Cohort            = model.Cohort
	DisruptiveError   = model.DisruptiveError
	EpochBump         = model.EpochBump
	Listing[T any]    = model.Listing[T]
	Membership        = model.Membership
	NewPurge          = model.NewPurge
	NewSnapshot       = model.NewSnapshot
	Node              = model.Node
	NodeReport        = model.NodeReport
	ObjectKind        = model.ObjectKind
	ObjectRow         = model.ObjectRow
	Page              = model.Page
	PlanChangedError  = model.PlanChangedError
	Platform          = model.Platform
	Principal         = model.Principal
	Problem           = model.Problem
	ProblemsError     = model.ProblemsError
	Publication       = model.Publication
	PurgeBatch        = model.PurgeBatch
	PurgeRateError    = model.PurgeRateError
	PurgeRow          = model.PurgeRow
	RecordChange      = model.RecordChange
	RecordFilter      = model.RecordFilter
	RecordRow         = model.RecordRow
	Replay            = model.Replay
	Revisions         = model.Revisions
	Role              = model.Role
	RolloutOpenError  = model.RolloutOpenError
	RolloutRow        = model.RolloutRow
	RolloutStateError = model.RolloutStateError
	SnapshotRow       = model.SnapshotRow
	StaleError        = model.StaleError
	TargetError       = model.TargetError
	Token             = model.Token
	TokenAction       = model.TokenAction
	TokenScope        = model.TokenScope
	User              = model.User
	Workspace         = model.Workspace
	ZoneAttempt       = model.ZoneAttempt
	ZoneChange        = model.ZoneChange
	ZoneChangedError  = model.ZoneChangedError
	ZoneClash         = model.ZoneClash
	ZoneClashError    = model.ZoneClashError
	ZoneContent       = model.ZoneContent
	ZoneRecord        = model.ZoneRecord
	ZoneRow           = model.ZoneRow
	ZoneSource        = model.ZoneSource
	ZoneState         = model.ZoneState
	ZoneVersion       = model.ZoneVersion
)

// Types of package access.
type (
	AuditFilter      = access.AuditFilter
	Bootstrapped     = access.Bootstrapped
	Grants           = access.Grants
	GroupRole        = access.GroupRole
	Identity         = access.Identity
	NewToken         = access.NewToken
	Session          = access.Session
	SessionWorkspace = access.SessionWorkspace
	TokenRequest     = access.TokenRequest
	WorkspaceMember  = access.WorkspaceMember
	WorkspacePatch   = access.WorkspacePatch
)

// Types of package live.
type (
	Resolution = live.Resolution
)

// Types of package edit.
type (
	ImportOptions = edit.ImportOptions
	ImportReport  = edit.ImportReport
	ImportResult  = edit.ImportResult
	Object[T any] = edit.Object[T]
	RecordInput   = edit.RecordInput
	RecordQuery   = edit.RecordQuery
	RecordSet     = edit.RecordSet
	SiteRequest   = edit.SiteRequest
	SiteResult    = edit.SiteResult
)

// Types of package fleet.
type (
	Certificate    = fleet.Certificate
	KeysReport     = fleet.KeysReport
	NewNode        = fleet.NewNode
	NodeAhead      = fleet.NodeAhead
	NodeKeys       = fleet.NodeKeys
	NodeSettings   = fleet.NodeSettings
	NodeStatus     = fleet.NodeStatus
	OriginStatus   = fleet.OriginStatus
	PollAnswer     = fleet.PollAnswer
	PoolStatus     = fleet.PoolStatus
	PurgeStatus    = fleet.PurgeStatus
	Reactivation   = fleet.Reactivation
	TrafficReport  = fleet.TrafficReport
	TrafficSummary = fleet.TrafficSummary
	ZoneTraffic    = fleet.ZoneTraffic
)

// Types of package publish.
type (
	ApplyRequest        = publish.ApplyRequest
	ApplyResult         = publish.ApplyResult
	AuditExport         = history.AuditExport
	ClusterSettings     = rollout.ClusterSettings
	ClusterSettingsEdit = rollout.ClusterSettingsEdit
	ConfigStatus        = status.ConfigStatus
	Decision            = rollout.Decision
	DecisionFacts       = rollout.DecisionFacts
	EventStore          = rollout.EventStore
	EvidenceReport      = rollout.EvidenceReport
	Impact              = rollout.Impact
	NewRollout          = rollout.NewRollout
	NodeEvidence        = rollout.NodeEvidence
	NotServed           = build.NotServed
	Observation         = rollout.Observation
	PendingPreviews     = rollout.PendingPreviews
	PlanReport          = history.PlanReport
	PlanRequest         = history.PlanRequest
	Policy              = rollout.Policy
	PolicyEdit          = rollout.PolicyEdit
	PruneRequest        = history.PruneRequest
	PruneResult         = history.PruneResult
	Pruning             = history.Pruning
	RecoverRequest      = publish.RecoverRequest
	RecoverResult       = publish.RecoverResult
	Restored            = history.Restored
	RollbackRequest     = publish.RollbackRequest
	RollbackResult      = publish.RollbackResult
	Rollout             = rollout.Rollout
	RolloutEvent        = rollout.RolloutEvent
	RolloutEvidence     = rollout.RolloutEvidence
	RolloutMember       = rollout.RolloutMember
	RolloutMode         = rollout.RolloutMode
	RolloutOutcome      = rollout.RolloutOutcome
	RolloutRequest      = rollout.RolloutRequest
	Scope               = build.Scope
	StoredSeal          = rollout.StoredSeal
	TrialEdit           = rollout.TrialEdit
	TrialSettings       = rollout.TrialSettings
	TrialTerms          = rollout.TrialTerms
	ZoneSearch          = status.ZoneSearch
	ZoneStates          = status.ZoneStates
)

// Types of package controlplane.
type (
	Stats = controlplane.Stats
)

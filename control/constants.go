package control

import (
	"github.com/guardyn-edge/guardyn/internal/controlplane"
	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/controlplane/status"
)

// Constants of package model.
const (
	Absent                = model.Absent
	Any                   = model.Any
	ClashAbove            = model.ClashAbove
	ClashBelow            = model.ClashBelow
	ClashConsent          = model.ClashConsent
	ClashTaken            = model.ClashTaken
	CodeNoParent          = model.CodeNoParent
	CodeParentUndone      = model.CodeParentUndone
	CodeVersionLive       = model.CodeVersionLive
	CodeVersionPruned     = model.CodeVersionPruned
	CodeVersionUnknown    = model.CodeVersionUnknown
	CodeVersionUnverified = model.CodeVersionUnverified
	CodeZoneAbsent        = model.CodeZoneAbsent
	CodeZoneUnchanged     = model.CodeZoneUnchanged
	DefaultPage           = model.DefaultPage
	KindCachePolicy       = model.KindCachePolicy
	KindFunction          = model.KindFunction
	KindList              = model.KindList
	KindLoadBalancer      = model.KindLoadBalancer
	KindPool              = model.KindPool
	KindRuleset           = model.KindRuleset
	KindSettings          = model.KindSettings
	KindTLSHost           = model.KindTLSHost
	MaxIdempotencyKey     = model.MaxIdempotencyKey
	MaxImport             = model.MaxImport
	MaxMessage            = model.MaxMessage
	MaxPage               = model.MaxPage
	MaxReplays            = model.MaxReplays
	ReplayAge             = model.ReplayAge
	RoleAdmin             = model.RoleAdmin
	RoleEditor            = model.RoleEditor
	RoleViewer            = model.RoleViewer
	TokenEdit             = model.TokenEdit
	TokenPlan             = model.TokenPlan
	TokenPublish          = model.TokenPublish
	TokenPurge            = model.TokenPurge
	TokenRead             = model.TokenRead
	ZoneHeld              = model.ZoneHeld
	ZoneLive              = model.ZoneLive
	ZonePending           = model.ZonePending
	ZoneRejected          = model.ZoneRejected
	ZoneRolledBack        = model.ZoneRolledBack
)

// Constants of package access.
const (
	MaxSessions     = access.MaxSessions
	SessionLifetime = access.SessionLifetime
)

// Constants of package fleet.
const (
	KeepPurges         = fleet.KeepPurges
	MaxFreshnessAge    = fleet.MaxFreshnessAge
	MaxPurges          = fleet.MaxPurges
	MaxWorkspacePurges = fleet.MaxWorkspacePurges
	MaxZonePurges      = fleet.MaxZonePurges
	PurgeWindow        = fleet.PurgeWindow
)

// Constants of package publish.
const (
	CurrentRollout     = rollout.CurrentRollout
	DefaultMargin      = rollout.DefaultMargin
	MaxObservations    = rollout.MaxObservations
	MaxScopeZones      = build.MaxScopeZones
	MaxZoneStates      = status.MaxZoneStates
	MessageBlocked     = status.MessageBlocked
	MessageNotServed   = status.MessageNotServed
	MessagePublished   = status.MessagePublished
	MessageUnpublished = status.MessageUnpublished
	ReasonDryRun       = publish.ReasonDryRun
	ReasonNoChanges    = publish.ReasonNoChanges
	ReasonRollout      = publish.ReasonRollout
	RolloutCoordinated = rollout.RolloutCoordinated
	RolloutDirect      = rollout.RolloutDirect
)

// Constants of package controlplane.
const (
	DefaultMaxBuilds    = controlplane.DefaultMaxBuilds
	DefaultMaxLongPolls = controlplane.DefaultMaxLongPolls
	DefaultRefresh      = controlplane.DefaultRefresh
)

package control

import (
	"github.com/guardyn-edge/guardyn/internal/controlplane"
	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/history"
	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// Errors of package model.
var (
	ErrBusy               = model.ErrBusy
	ErrConflict           = model.ErrConflict
	ErrExists             = model.ErrExists
	ErrForbidden          = model.ErrForbidden
	ErrHistoryUnsupported = model.ErrHistoryUnsupported
	ErrInUse              = model.ErrInUse
	ErrKeyMismatch        = model.ErrKeyMismatch
	ErrKeyReused          = model.ErrKeyReused
	ErrNoRoute            = model.ErrNoRoute
	ErrNodeAhead          = model.ErrNodeAhead
	ErrNotFound           = model.ErrNotFound
	ErrOutOfScope         = model.ErrOutOfScope
	ErrRolloutOpen        = model.ErrRolloutOpen
	ErrRolloutState       = model.ErrRolloutState
	ErrStoreUnsupported   = model.ErrStoreUnsupported
	ErrSyncUnsupported    = model.ErrSyncUnsupported
	ErrTooManyLabels      = model.ErrTooManyLabels
	ErrUnauthenticated    = model.ErrUnauthenticated
)

// Errors of package access.
var (
	ErrIdentityEmail  = access.ErrIdentityEmail
	ErrIdentityNoRole = access.ErrIdentityNoRole
	ErrIdentityTaken  = access.ErrIdentityTaken
)

// Errors of package live.
var (
	ErrHistoryLost = live.ErrHistoryLost
)

// Errors of package publish.
var (
	ErrAuditExport = history.ErrAuditExport
)

// Errors of package controlplane.
var (
	ErrRefreshOverdue = controlplane.ErrRefreshOverdue
)

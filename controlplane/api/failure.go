package api

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	accounts "github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/idempotency"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/sys/dberr"
	"github.com/guardyn-edge/guardyn/internal/sys/memory"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// challenge is the WWW-Authenticate header value (RFC 6750 §3).
const challenge = `Bearer realm="guardyn"`

// statusClientGone is logged when the client disconnects before the response. It is never sent.
const statusClientGone = 499

// sentinels maps sentinel errors to responses. The first match wins. If detail is empty, the
// response uses the error's text.
var sentinels = []struct {
	err    error
	status int
	code   string
	detail string
}{
	{model.ErrUnauthenticated, http.StatusUnauthorized, "unauthenticated", "A valid token is needed: Authorization: Bearer gdn_…"},
	{errUndelivered, statusClientGone, "client_gone", ""},
	{model.ErrNoRoute, http.StatusNotFound, "not_found", httpapi.NothingHere},
	{model.ErrNotFound, http.StatusNotFound, "not_found", ""},
	{model.ErrSafeOnly, http.StatusForbidden, "safe_only", ""},
	{model.ErrOutOfScope, http.StatusForbidden, "out_of_scope", ""},
	{model.ErrInUse, http.StatusConflict, "in_use", ""},
	{accounts.ErrSSORequired, http.StatusForbidden, "sso_required", ""},
	{accounts.ErrSignedUp, http.StatusForbidden, "signed_up", ""},
	{accounts.ErrOperatorRecovers, http.StatusForbidden, "operator_recovers", ""},
	{model.ErrForbidden, http.StatusForbidden, "forbidden", ""},
	{model.ErrExists, http.StatusConflict, "exists", ""},
	{model.ErrNodeAhead, http.StatusConflict, "node_ahead", "This node has a newer configuration than the " +
		"control plane, whose database may have been restored from an old backup. The node keeps serving."},
	{nodeproto.ErrRecoveryPending, http.StatusConflict, nodeproto.CodeRecoveryPending, ""},
	{model.ErrConflict, http.StatusConflict, "conflict", ""},
	{history.ErrAuditExport, http.StatusConflict, "audit_export_mismatch", ""},
	{model.ErrKeyMismatch, http.StatusInternalServerError, "key_mismatch", "The signing key does not match this control plane's GUARDYN_CONFIG_PUBLIC_KEYS; nothing was published. Check that list and GUARDYN_CONFIG_SIGNING_KEY."},
	{model.ErrKeyReused, http.StatusUnprocessableEntity, "idempotency_key_reused", "This Idempotency-Key was already used for a " +
		"different request; nothing was changed."},
	{idempotency.ErrInUse, http.StatusConflict, "idempotency_key_in_use", "A request with this Idempotency-Key has taken effect, but " +
		"its response is not available. Try again; if this persists, look up what the request created."},
	{memory.ErrBusy, http.StatusServiceUnavailable, "busy", "The control plane is busy: other imports or syncs are using its memory. " +
		"Try again when they finish."},
	{model.ErrBusy, http.StatusServiceUnavailable, "busy", "The control plane is busy; try again."},
	{live.ErrUnreported, http.StatusServiceUnavailable, live.CodeUnreported, ""},
	{dberr.ErrDisk, http.StatusServiceUnavailable, "database_disk_failed", "The database's disk is full or failing. " +
		"Free some space on it, or repair it. Changes that are already queued are published then."},
	{dberr.ErrReadOnly, http.StatusServiceUnavailable, "database_read_only", "The database is a standby or is read-only; try again when its primary is available."},
	{context.DeadlineExceeded, http.StatusServiceUnavailable, "timeout", "The request took too long; try again."},
	{dberr.ErrUnavailable, http.StatusServiceUnavailable, "database_unavailable", "The connection to the database failed; try again."},
}

// failure converts err to a problem document. An unrecognized error becomes a generic 500 that does
// not expose the error text.
func (c *call) failure(err error) *client.Error {
	e := &client.Error{Type: "about:blank"}
	set := func(status int, code, detail string) {
		e.Status, e.Code, e.Detail = status, code, httpapi.Inert(detail)
	}
	var (
		own        *client.Error
		problems   *model.ProblemsError
		build      snapshot.Problems
		lines      zone.LineErrors
		disruptive *model.DisruptiveError
		changed    *model.PlanChangedError
		stale      *model.StaleError
		overwrite  *edit.SiteOverwriteError
		edited     *model.ZoneChangedError
		target     *model.TargetError
		ahead      *model.AheadNodeError
		open       *model.RolloutOpenError
		state      *model.RolloutStateError
		refusal    *seal.Refusal
		damage     *archive.DamageError
		rate       *model.PurgeRateError
		limit      *change.LimitError
		reason     *change.Reason
		large      *errTooLarge
		media      *errMediaType
		broken     *errBody
		semantic   *json.SemanticError
		syntactic  *jsontext.SyntacticError
	)
	switch {
	case errors.As(err, &own):
		e = own
	case errors.As(err, &problems):
		set(http.StatusUnprocessableEntity, "problems", "")
		for _, p := range problems.Problems {
			e.Errors = append(e.Errors, problemOf(p))
		}
	case errors.As(err, &build):
		set(http.StatusUnprocessableEntity, "problems", "")
		e.Errors = problemsOf(model.ProblemsOf(build))
	case errors.As(err, &lines):
		set(http.StatusUnprocessableEntity, "problems", "")
		for _, l := range lines {
			e.Errors = append(e.Errors, client.Problem{Code: "malformed", Message: l.Message, Line: l.Line, Column: l.Column})
		}
	case errors.As(err, &disruptive):
		set(http.StatusConflict, "disruptive", "The plan can interrupt traffic. Set accept_disruption to proceed.")
		if e.Plan = planOf(disruptive.Plan, nil); errors.As(err, &reason) {
			e.Effects = reason.Effects
		}
	case errors.As(err, &reason):
		set(reasonStatus(reason), reason.Code, upper(reason.Message))
		e.Cause = httpapi.Inert(reason.Cause)
		e.Ways = reason.Ways
		if e.Errors, e.Effects = problemsOf(reason.Problems), reason.Effects; reason.Code == change.CodeProblems {
			e.Detail = ""
		}
	case errors.As(err, &limit):
		set(http.StatusTooManyRequests, limit.Code, upper(limit.Message))
	case errors.As(err, &changed):
		set(http.StatusConflict, "plan_changed", "The configuration changed since the plan was made. Review the new plan.")
		e.Plan = planOf(changed.Plan, nil)
	case errors.As(err, &stale):
		set(http.StatusConflict, "conflict", "Another change was published concurrently. Review the new plan.")
		e.Plan = planOf(stale.Plan, nil)
	case errors.As(err, &target):
		set(http.StatusConflict, target.Code, upper(target.Error()))
	case errors.As(err, &damage):
		set(http.StatusInternalServerError, archive.CodeDamaged, upper(damage.Error()))
	case errors.As(err, &ahead):
		set(http.StatusConflict, "ahead_node", upper(ahead.Error()))
	case errors.As(err, &open):
		set(http.StatusConflict, "rollout_open", upper(open.Error()))
		e.Rollout = rolloutPointer(&rollout.Rollout{Rollout: open.Rollout})
	case errors.As(err, &state):
		set(http.StatusConflict, "rollout_state", upper(state.Error()))
		e.Rollout = rolloutPointer(&rollout.Rollout{Rollout: state.Rollout})
	case c.condition.given() && errors.Is(err, model.ErrConflict),
		c.condition.given() && errors.Is(err, model.ErrExists) && !errors.As(err, &overwrite):
		set(http.StatusPreconditionFailed, "precondition_failed", "The object's revision does not match the "+
			"precondition; read it again and retry.")
	case errors.As(err, &edited):
		set(http.StatusPreconditionFailed, "precondition_failed", upper(edited.Error()))
	case errors.As(err, &rate):
		set(http.StatusTooManyRequests, "purge_rate", upper(rate.Error()))
	case errors.As(err, &large):
		set(http.StatusRequestEntityTooLarge, "too_large", upper(large.Error()))
	case errors.As(err, &media):
		set(http.StatusUnsupportedMediaType, "unsupported_media_type", upper(media.Error()))
	case errors.As(err, &broken):
		set(http.StatusBadRequest, "body_broken_off", "The request body is incomplete.")
	case errors.As(err, &syntactic):
		set(http.StatusBadRequest, "malformed_json", "The request body must be a single valid JSON value.")
		e.Errors = []client.Problem{{Object: pointer(syntactic.JSONPointer), Code: "malformed_json", Message: says(syntactic.Err, syntactic.ByteOffset)}}
	case errors.As(err, &semantic):
		set(http.StatusUnprocessableEntity, "problems", "")
		e.Errors = []client.Problem{semanticProblem(semantic)}
	case errors.Is(err, context.Canceled) && c.r.Context().Err() != nil:
		set(statusClientGone, "client_gone", "")
	case errors.As(err, &refusal):
		// The control plane failed to verify its own artefact. Show the operator the reason.
		set(http.StatusInternalServerError, "artefact_refused", refusal.Message)
	default:
		set(http.StatusInternalServerError, "internal", "Internal error; see the control plane's log.")
		for _, s := range sentinels {
			if errors.Is(err, s.err) {
				detail := s.detail
				if detail == "" {
					detail = upper(err.Error())
				}
				set(s.status, s.code, detail)
				if fixable, ok := errors.AsType[*model.FixableError](err); ok {
					e.Cause = httpapi.Inert(fixable.Cause.Error())
				}
				break
			}
		}
	}
	if e.Code == "database_unavailable" && c.r.Method != http.MethodGet {
		e.Detail += " A write may have taken effect, so check its result before you repeat it."
	}
	if e.Title == "" {
		e.Title = http.StatusText(e.Status)
	}
	if e.Status == http.StatusUnprocessableEntity && e.Detail == "" {
		e.Detail = fmt.Sprintf("Found %d problems; nothing was changed.", len(e.Errors))
		if len(e.Errors) == 1 {
			e.Detail = "Found one problem; nothing was changed."
		}
	}
	for i := range e.Errors {
		p := &e.Errors[i]
		p.Zone, p.Object, p.Message = httpapi.Inert(p.Zone), httpapi.Inert(p.Object), httpapi.Inert(p.Message)
		p.Cause = httpapi.Inert(p.Cause)
	}
	return e
}

// fail responds with err as a problem document.
func (c *call) fail(err error) {
	e := c.failure(err)
	if checked, ok := errors.AsType[*checkedError](err); ok {
		e.DryRun = checked.dryRun
	}
	if e.Status >= http.StatusInternalServerError && e.Code != "busy" {
		c.h.log.Error("request failed", "method", httpapi.Inert(clip(c.r.Method)), "path", httpapi.Inert(c.r.URL.Path), "error", err)
	}
	if e.Status == statusClientGone || c.status != 0 {
		if c.status != 0 {
			c.h.log.Warn("response aborted", "path", httpapi.Inert(c.r.URL.Path), "error", err)
			panic(http.ErrAbortHandler)
		}
		c.status = e.Status
		return
	}
	hd := c.w.Header()
	switch e.Status {
	case http.StatusUnauthorized:
		hd["Www-Authenticate"] = []string{challenge}
	case http.StatusServiceUnavailable:
		hd["Retry-After"] = []string{"1"}
	case http.StatusTooManyRequests:
		hd["Retry-After"] = []string{"10"}
		if limit, ok := errors.AsType[*change.LimitError](err); ok {
			hd["Retry-After"] = []string{strconv.Itoa(int(limit.RetryAfter/time.Second) + 1)}
		}
	}
	body, merr := json.Marshal(e, json.Deterministic(true))
	if merr != nil {
		c.h.log.Error("cannot encode problem document", "error", merr)
		body = []byte(`{"type":"about:blank","title":"Internal Server Error","status":500,"code":"internal"}`)
		e.Status = http.StatusInternalServerError
	}
	c.answer(e.Status, "application/problem+json", append(body, '\n'))
}

// semanticProblem describes an invalid JSON field and its path in the body.
func semanticProblem(e *json.SemanticError) client.Problem {
	p := client.Problem{Object: pointer(e.JSONPointer), Code: "malformed"}
	switch {
	case errors.Is(e.Err, json.ErrUnknownName):
		p.Code = "unknown_member"
		p.Message = fmt.Sprintf("unknown field %q; check its spelling", clip(e.JSONPointer.LastToken()))
	case e.Err != nil:
		p.Message = e.Err.Error()
	case e.JSONKind != 0 && e.GoType != nil:
		p.Message = fmt.Sprintf("unexpected JSON %s", e.JSONKind)
	default:
		p.Message = "invalid value"
	}
	return p
}

func says(err error, offset int64) string {
	if err == nil {
		return fmt.Sprintf("invalid JSON at byte %d", offset)
	}
	return fmt.Sprintf("%s, at byte %d", strings.TrimPrefix(err.Error(), "jsontext: "), offset)
}

// pointer formats a JSON pointer (RFC 6901) for Problem.Object. It returns "" for the root.
func pointer(p jsontext.Pointer) string {
	if p == "" {
		return ""
	}
	return "body " + clip(string(p))
}

// upper capitalizes the first letter of s.
func upper(s string) string {
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

// clip shortens text from a request or response for an error or a log.
func clip(s string) string { return safetext.Shorten(s, 64) }

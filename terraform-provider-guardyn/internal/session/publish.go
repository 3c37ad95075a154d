package session

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
)

// errUnknown marks a change that may still be published.
var errUnknown = errors.New("it may still be published")

// Publish makes an edit by the safe path, and waits until the nodes serve it.
func (z *Zone) Publish(ctx context.Context, e Edit) ([]Warning, error) {
	z.noteRequest(e)
	return z.publishes.do(ctx, e)
}

// NoteFailure stops the later edits that are safe only if these are published.
func (z *Zone) NoteFailure(edits ...Edit) {
	z.noteFailedClaims(edits)
	z.protections.noteMissing(edits...)
}

func (z *Zone) publish(ctx context.Context, a attempt) outcome {
	if ctx.Err() != nil {
		return outcome{err: errors.New("the command was interrupted before the change was sent")}
	}
	if err := z.checkRemovals(a.edits); err != nil {
		return z.withhold(a, err)
	}
	if err := z.protections.checkExposure(a.edits); err != nil {
		return z.withhold(a, err)
	}
	if rename, found := a.unfinishedChain(); found {
		return z.holdChain(a, rename)
	}
	warnings, err := z.send(ctx, a.edits)
	switch {
	case err == nil:
		z.protections.noteLive(a.edits)
		return outcome{warnings: warnings}
	case a.maySplit && (refusedForContent(err) || isConflict(err)):
		return outcome{split: true}
	case a.mayPostpone && lacksPartner(a.edits, err):
		z.protections.notePostponed(a.edits)
		return outcome{postpone: true}
	}
	z.NoteFailure(a.edits...)
	if rename, found := z.firstBlockedRename(ctx, a.edits); found && isConflict(err) {
		z.noteBlockedRename(rename.Title)
		return outcome{err: fmt.Errorf("%w%s", err, adviceOnLists)}
	}
	return outcome{err: fmt.Errorf("%w%s", z.session.explain(err), adviseOnOrder(a, err))}
}

// withhold is the outcome of a batch with an edit that must not be sent. The other groups still are.
func (z *Zone) withhold(a attempt, why error) outcome {
	if a.maySplit {
		return outcome{split: true}
	}
	z.NoteFailure(a.edits...)
	return outcome{err: why}
}

// send publishes some edits as one change.
func (z *Zone) send(ctx context.Context, edits []Edit) ([]Warning, error) {
	s := z.session
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	ops, err := z.operations(ctx, edits)
	if len(ops) == 0 {
		return nil, err
	}
	missing := z.warnOfMissing(ctx, ops)
	defer z.forget()
	set := client.ChangeSet{Operations: ops, Message: s.Message, Accept: s.Accept, AcceptRolledBack: s.AcceptRolledBack}
	steady, cancel := s.Uninterrupted(ctx)
	defer cancel()
	res, err := whenAdmitted(ctx, func() (*client.ChangeSetResult, error) { return s.API.ChangeZone(steady, z.Name.String(), set) })
	if err != nil && statusOf(err) == 0 {
		return nil, fmt.Errorf("no response to the change, so %w; see gdn change list --zone %s: %w", errUnknown, z.Name, err)
	}
	if err != nil {
		return nil, err
	}
	warnings, err := s.await(ctx, res.Change)
	if err != nil {
		return nil, err
	}
	z.notePublished(ops)
	return append(warnings, missing...), nil
}

// isConflict reports whether something in the zone is in the way of an edit.
func isConflict(err error) bool {
	_, local := errors.AsType[conflictError](err)
	return local || codeOf(err) == "precondition_failed" || hasProblem(err, "cname_conflict", "alias_conflict")
}

// lacksPartner reports whether the edits may succeed together with the other half of a handover: the
// removal of what is in the way, or the creation that keeps a name in service.
func lacksPartner(edits []Edit, refusal error) bool {
	if isConflict(refusal) {
		return slices.ContainsFunc(edits, func(e Edit) bool { return len(e.Claims) > 0 })
	}
	return codeOf(refusal) == "consent_required" && len(abandoned(edits...)) > 0
}

// adviseOnOrder returns the advice for a refusal that depends on other resources, or "".
func adviseOnOrder(a attempt, refusal error) string {
	var titles []string
	for _, e := range a.edits {
		titles = append(titles, e.Title)
	}
	switch {
	case len(a.edits) > 1 && !a.maySplit:
		return "\n\nThese resources hand over a name, so they share one change: " + strings.Join(titles, ", ")
	case lacksPartner(a.edits, refusal):
		return "\n\nIf this apply hands the name from one resource to another, Terraform did not start both in time. " +
			"Use a moved block, or a higher -parallelism. If a list under count has shifted, use for_each"
	case a.edits[0].Write == nil && hasProblem(refusal, "pool_unknown", "list_unknown", "function_unknown"):
		return "\n\nTo rename an object that others refer to, add this to its resource:\n  lifecycle { create_before_destroy = true }"
	}
	return ""
}

// refusedForContent reports whether some operation was refused before any node served it. The others
// can then be tried without it. A change that failed a trial is never repeated.
func refusedForContent(err error) bool {
	return slices.Contains([]string{"problems", "precondition_failed", "draft_conflict", "consent_required", "rolled_back"}, codeOf(err)) ||
		slices.Contains([]int{http.StatusForbidden, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity}, statusOf(err))
}

// explain adds the effects that stopped a change, and the provider's way to proceed.
func (s *Session) explain(err error) error {
	e, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok:
		return err
	case len(e.Effects) > 0:
		return fmt.Errorf("%w\n\n%s", err, describeHarm(e.Effects, s.Accept))
	case e.Code == "rolled_back":
		return fmt.Errorf("%w\n\nA different value needs no consent. With a token that may repeat this one, "+
			"set accept_rolled_back = true in the provider block, or GUARDYN_ACCEPT_ROLLED_BACK=true", err)
	case e.Code == "precondition_failed":
		return fmt.Errorf("%w\n\nTerraform does not overwrite what it has not created. Import the resource to manage it", err)
	}
	return err
}

// describeHarm lists harmful effects and says how to accept them. The advice replaces the present
// setting, so it includes what that has accepted.
func describeHarm(effects []client.ImpactEffect, accepted []string) string {
	ids := slices.Clone(accepted)
	for _, e := range effects {
		if e.Accept != "" {
			ids = append(ids, e.Accept)
		}
	}
	if len(ids) == len(accepted) {
		return describeEffects(effects)
	}
	var quoted []string
	for _, id := range ids {
		quoted = append(quoted, strconv.Quote(id))
	}
	return fmt.Sprintf("%s\n\nIf this is intended, set this in the provider block:\n  accept = [%s]\nor set it for one command:\n  GUARDYN_ACCEPT=%s",
		describeEffects(effects), strings.Join(quoted, ", "), strings.Join(ids, ","))
}

package publishcmd

import (
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// This file words the end of a command that has only saved its edit.

// NotLive returns the reminder that a saved edit is not live, with a next step that the user can take.
//
// It does not advise repeating the command with --now. After two related edits, that would fail or
// publish only one of them. Nor does it advise a blind apply, which publishes colleagues' drafts.
func (a *Publisher) NotLive(zoneName string) string {
	hasNow := a.Command.Flags().Lookup("now") != nil
	if !hasNow || !publishesAlone(a.user()) {
		return cmdutil.NextApply
	}
	plan := a.ForThisTarget(remedy.Line("plan", "-v", "--zone", zoneName))
	apply := a.ForThisTarget(remedy.ApplyCommand(zoneName))
	return "not live yet: without --now, an edit joins the zone's draft; " + plan + " shows all that " + apply + " would publish"
}

// user returns who runs the command, or nil. The edit has succeeded, so an error must not hide that.
func (a *Publisher) user() *client.Whoami {
	c, err := a.Client()
	if err != nil {
		return nil
	}
	me, _ := c.Whoami(a.Command.Context())
	return me
}

// publishesAlone reports whether a user, who may be nil, can plan and publish without a second person.
func publishesAlone(me *client.Whoami) bool {
	switch {
	case me == nil, me.RequireReview:
		return false
	case me.Scope != nil:
		return mayApply(me.Scope)
	}
	return me.Operator || (me.AdminPublish && me.Role == string(model.RoleAdmin))
}

// mayApply reports whether a scope allows an apply. One that is limited to some records does not.
func mayApply(s *client.TokenScope) bool {
	var scope model.TokenScope
	for _, action := range s.Actions {
		scope.Actions = append(scope.Actions, model.TokenAction(action))
	}
	return model.ScopeAllows(&scope, model.TokenPublish) && len(s.RecordNames)+len(s.RecordTypes) == 0
}

// NoteDraft prints NotLive for a person. Scripts may read every line of the commands that call it.
func (a *Publisher) NoteDraft(zoneName string) {
	if a.Interactive() {
		a.Printf("%s\n", a.NotLive(zoneName))
	}
}

// PrintNotLive ends a command that edits a site or check.
func (a *Publisher) PrintNotLive(zoneName string, dryRun bool) {
	c, err := a.Client()
	switch {
	case dryRun:
		a.Notef("dry run: nothing was changed\n")
	case err == nil && requiresReview(a.Command.Context(), c):
		a.Printf("not live yet; %s\n", a.Offer(remedy.RequestReview, remedy.ReviewCommand(zoneName)))
	default:
		a.Printf("%s\n", a.NotLive(zoneName))
	}
}

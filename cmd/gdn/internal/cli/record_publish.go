package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
)

// recordPublishFlags are the flags with which a command publishes its edit of a record or TLS host at once.
type recordPublishFlags struct {
	changeFlags
	publish bool
}

func (f *recordPublishFlags) add(a *app, cmd *cobra.Command) {
	f.addFlags(a, cmd)
	cmd.Long = cmd.Short + "." + nowHelp
}

func (f *recordPublishFlags) addFlags(a *app, cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.publish, "publish", false, "like --now, but with an optional wait; it can replace your own draft, and publish a part of a new zone")
	cmd.Flags().BoolVar(&a.now, "now", false, nowUsage)
	f.changeFlags.add(a, cmd)
	cmd.Flags().StringVar(&f.override, "override", "", overrideFreezeHelp)
	markAdvanced(cmd, "override", "publish", "wait")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		f.publish = f.publish || a.now
		for _, name := range []string{"accept-disruption", "accept-rolled-back", "wait"} {
			if !f.publish && cmd.Flags().Changed(name) {
				return usagef(cmd, "--%s needs --publish", name)
			}
		}
		return cmp.Or(a.checkNow(cmd), needPublish(cmd, f.publish, "message", "accept", "override", "timeout"))
	}
}

// recordOperation returns an operation with the --ttl and --proxied flags that were given. args holds
// the name, the type and the contents.
func recordOperation(cmd *cobra.Command, verb string, args []string, ttl string, proxied bool) (client.Operation, error) {
	op := client.Operation{Op: verb, Name: args[0], Type: args[1], Contents: args[2:]}
	if cmd.Flags().Changed("ttl") {
		seconds, zero, err := parseTTL(ttl)
		if err != nil {
			return op, usagef(cmd, "%s", err)
		}
		op.TTL, op.ZeroTTL = &seconds, zero
	}
	if cmd.Flags().Changed("proxied") {
		op.Proxied = &proxied
	}
	return op, nil
}

func (a *app) publishRecords(ctx context.Context, c *api.Client, zoneName string, op client.Operation, f changeFlags) error {
	return a.newChangeWait(c, f.limit).publish(ctx, zoneName, op, op.Name+" "+op.Type, f)
}

// publish sends one operation as a change set. part names its item for gdn discard.
func (w *changeWait) publish(ctx context.Context, zoneName string, op client.Operation, part string, f changeFlags) error {
	a, c := w.a, w.c
	if a.now {
		n := a.newNowEdit(c, operationEdit(zoneName, op), f)
		n.changeWait = w
		return n.run(ctx)
	}
	set := client.ChangeSet{
		Operations: []client.Operation{op}, Message: f.message,
		Accept: f.accept, AcceptDisruption: f.acceptDisruption, AcceptRolledBack: f.acceptRolledBack, Override: f.override,
	}
	var result *client.ChangeSetResult
	send := func() (err error) {
		result, err = c.ChangeZone(ctx, zoneName, set)
		return err
	}
	err := w.submit(ctx, f.wait, send)
	if refusalOf(err).Code == change.CodeDraft {
		if err := a.dropOwnDraft(ctx, c, zoneName, op, part, &f, err); err != nil {
			return err
		}
		set.Accept = f.accept
		err = w.submit(ctx, f.wait, send)
	}
	if needed := objectionsTo(ctx, c, zoneName, set, refusalOf(err)); len(needed) > 0 {
		repair := func(checks []client.ImpactEffect) string { return a.removeChecksFirst(ctx, c, checks, "--now") }
		if stop, ok := errors.AsType[*effectsError](a.checkRefusal(unaccepted(needed, f.accept), repair)); ok {
			stop.shown = false
			return stop
		}
		set.Accept, err = a.consentInstead(ctx, err, needed, f.accept)
		if err == nil {
			err = w.submit(ctx, f.wait, send)
		}
	}
	if err != nil {
		return explainChange(err)
	}
	return w.conclude(ctx, f.wait, &result.Change, result)
}

// objectionsTo returns all the effects that a refused change set on the safe path needs consent to.
func objectionsTo(ctx context.Context, c *api.Client, zoneName string, set client.ChangeSet, refusal *api.Error) []client.ImpactEffect {
	if set.AcceptDisruption {
		return nil
	}
	if slices.ContainsFunc(refusal.Effects, isRepetition) { // that is refused before replay
		set.DryRun = true
		if preview, err := c.ChangeZone(ctx, zoneName, set); err == nil && preview.Plan != nil {
			return neededConsent(preview.Plan, false)
		}
	}
	return refusal.Effects
}

// dropOwnDraft discards the saved edit of the item that op replaces, if it is only the caller's.
// Otherwise it returns the conflict, with the colleagues who would lose work.
func (a *app) dropOwnDraft(ctx context.Context, c *api.Client, zoneName string, op client.Operation, part string, f *changeFlags, conflict error) error {
	preview, err := c.Discard(ctx, zoneName, api.DiscardRequest{Only: &[]string{part}, DryRun: true})
	if err != nil {
		return conflict
	}
	if len(preview.Warnings) > 0 {
		named := *refusalOf(conflict)
		named.Detail = named.Cause + "; if it is dropped, " + strings.Join(preview.Warnings, ", and ")
		named.Cause = ""
		discard := remedy.Line(slices.Concat([]string{"discard", zoneName, part}, acceptFlags(lossesOf(preview)))...)
		return hint(&named, "ask them first; %s", remedy.Then(a.offer(remedy.DropTheirs, discard), a.commandWith(nil, nil)))
	}
	// A scoped token is a pipeline's, and must not overwrite the work of its owner.
	if me, err := c.Whoami(ctx); err != nil || me.Scope != nil || op.Op != "set" {
		return conflict
	}
	if err := a.checkReplacement(ctx, c, operationEdit(zoneName, op), f); err != nil {
		return explainChange(err)
	}
	_, err = c.Discard(ctx, zoneName, api.DiscardRequest{Only: &[]string{part}, IfFingerprint: preview.Fingerprint})
	if err == nil && !a.json {
		a.notef("note: dropped your saved edit of %s, which this replaces\n", part)
	}
	return err
}

// checkReplacement returns the refusal that an edit would get after its draft is dropped. It adds a person's
// consent to f.
func (a *app) checkReplacement(ctx context.Context, c *api.Client, e client.Edit, f *changeFlags) error {
	e.DryRun = true
	n := a.newNowEdit(c, e, *f)
	result, err := c.PublishEdit(ctx, n.edit)
	if refusalOf(err).NothingHere() { // an earlier control plane cannot check past a draft
		return nil
	}
	if err != nil {
		return err
	}
	if why := result.Refusal; why != nil && (why.Code == change.CodeProblems || why.Code == change.CodeReview) {
		return refusalError(why)
	}
	hasBlanketConsent := f.acceptDisruption || f.acceptRolledBack
	if result.Plan == nil || hasBlanketConsent {
		return nil
	}
	n.result = *result
	err = n.checkBeforeDiscard(ctx)
	f.accept = n.edit.Accept
	return err
}

// publishRemoval publishes the removal of the record that has the ID, or else matches what.
func (a *app) publishRemoval(ctx context.Context, c *api.Client, zoneName, id string, what []string, f changeFlags) error {
	if a.now && id == "" {
		return a.removeRecordNow(ctx, c, zoneName, what, f)
	}
	// The record may be in a change that is not saved yet. Otherwise a missing one is a mistake.
	open, err := c.Changes(ctx, client.ChangeOptions{Zone: zoneName, Open: true})
	isUnlisted := func(ch client.Change) bool { return !describe.IsLogged(ch) }
	if len(what) < 3 || err != nil || !slices.ContainsFunc(open.Items, isUnlisted) {
		r, err := a.selectRecord(ctx, c, zoneName, id, what)
		if err != nil {
			return err
		}
		what = []string{r.Name + ".", r.Type, r.Content}
	}
	return a.publishRecords(ctx, c, zoneName, client.Operation{Op: "remove", Name: what[0], Type: what[1], Contents: what[2:]}, f)
}

// removeRecordNow removes the live record that matches what. The saved records may differ.
func (a *app) removeRecordNow(ctx context.Context, c *api.Client, zoneName string, what []string, f changeFlags) error {
	op := client.Operation{Op: string(change.Remove), Name: what[0], Type: what[1], Contents: what[2:]}
	if len(op.Contents) > 0 {
		return a.publishNow(ctx, c, operationEdit(zoneName, op), f)
	}
	op.Op = string(change.Delete)
	n := a.newNowEdit(c, operationEdit(zoneName, op), f)
	n.vet = func(p *api.Plan) error {
		for _, z := range p.Zones {
			var removed []struct{}
			if len(z.Objects) != 1 || json.Unmarshal(z.Objects[0].Before, &removed) != nil || len(removed) != 1 {
				several := fmt.Errorf("%s has several records matching %s; nothing was removed", zoneName, strings.Join(what, " "))
				return hint(several, "select one by adding its content; gdn record list %s shows them", zoneName)
			}
		}
		return nil
	}
	return n.run(ctx)
}

package publishcmd

import (
	"cmp"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/result"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone/kinds"
	"github.com/guardyn-edge/guardyn/zone/lint"
)

// This file implements --now. A command supplies only its edit; package liveedit explains the rest.

const NowUsage = "publish only this edit, and wait until the nodes serve it; a refused edit is not saved"

const NowHelp = `

With --now, the edit is checked against real traffic and published alone. If it is refused or fails its
trial, nothing changes. --timeout ends only the wait: the change stays queued until it is published, or
until gdn undo cancels it. An edit marked ! can interrupt traffic. The exit codes are those of
gdn change wait. Without --now, the edit joins the zone's draft for gdn apply --safe.`

// AddNow gives a command --now, and the flags that need it.
func (f *ChangeFlags) AddNow(a *Publisher, cmd *cobra.Command) {
	a.VerboseFlag(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&a.Now, "now", false, NowUsage)
	flags.StringVarP(&f.message, "message", "m", "", messageHelp)
	AcceptFlag(cmd, &f.Accept, AcceptHelp)
	flags.StringVar(&f.Override, "override", "", OverrideFreezeHelp)
	f.Limit.add(cmd)
	cmdutil.MarkAdvanced(cmd, "override", "timeout")
	cmd.Long = cmp.Or(cmd.Long, cmd.Short+".") + NowHelp
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		return NeedPublish(cmd, a.Now, "message", "accept", "override", "timeout")
	}
}

// AddNowAndDryRun is like AddNow, for the commands that edit a site or a check.
func (f *ChangeFlags) AddNowAndDryRun(a *Publisher, cmd *cobra.Command, dryRun *bool) {
	f.AddNow(a, cmd)
	cmd.Flags().BoolVar(dryRun, "dry-run", false, "check and print the changes without saving them")
}

// CheckNow returns a usage error if --now has a flag that contradicts it.
func (a *Publisher) CheckNow(cmd *cobra.Command) error {
	if !a.Now {
		return nil
	}
	for _, name := range []string{"publish", "accept-disruption", "accept-rolled-back"} {
		if cmd.Flags().Changed(name) {
			return cmdutil.Usagef(cmd, "--now cannot be combined with --%s", name)
		}
	}
	if waits, _ := cmd.Flags().GetBool("wait"); cmd.Flags().Changed("wait") && !waits {
		return cmdutil.Usagef(cmd, "--now always waits; --timeout limits the wait")
	}
	return nil
}

// A nowEdit is one run of a command with --now.
type nowEdit struct {
	*changeWait
	edit client.Edit
	// result is that of the dry run. It gains the change once there is one.
	result client.EditResult
	// failure is the error of a submission that came with the dry run, until send has returned it.
	failure error
}

func (a *Publisher) NewNowEdit(c *client.Client, e client.Edit, f ChangeFlags) *nowEdit {
	e.Message = f.message
	e.Accept = f.Accept
	e.Override = f.Override
	return &nowEdit{changeWait: a.NewChangeWait(c, f.Limit), edit: e}
}

// PublishNow publishes one edit alone, and waits until the nodes serve it.
func (a *Publisher) PublishNow(ctx context.Context, c *client.Client, e client.Edit, f ChangeFlags) error {
	return a.NewNowEdit(c, e, f).Run(ctx)
}

// OperationEdit returns the edit that consists of one operation.
func OperationEdit(zoneName string, op client.Operation) client.Edit {
	return client.Edit{Zone: zoneName, Operations: []client.Operation{op}}
}

// SetNow publishes a whole object. value has the form of the kind's API routes.
func (a *Publisher) SetNow(ctx context.Context, c *client.Client, zoneName string, k *kinds.Kind, name string, value any, f ChangeFlags) error {
	if ruleset, isWrapped := value.(client.Ruleset); isWrapped {
		value = ruleset.Rules
	}
	body, err := json.Marshal(value, json.Deterministic(true))
	if err != nil {
		return err
	}
	op := client.Operation{Op: string(change.Set), Kind: k.ID, Name: name, Value: body}
	return a.PublishNow(ctx, c, OperationEdit(zoneName, op), f)
}

func (n *nowEdit) Run(ctx context.Context) error {
	err := n.preview(ctx)
	switch {
	case err != nil:
	case n.result.Plan == nil && n.result.Change == nil:
		err = n.concludeUnchanged(ctx)
	case n.edit.DryRun:
		err = n.concludeDryRun()
	default:
		err = n.publishPlan(ctx)
	}
	if err == nil {
		return nil
	}
	if n.a.JSON && n.change == nil && n.result.Plan != nil { // its impact explains the refusal
		err = cmp.Or(n.a.PrintJSON(n.result), err)
	}
	return n.explain(ctx, err)
}

// preview makes the dry run, and prints its plan. The control plane may submit the edit in the same request.
func (n *nowEdit) preview(ctx context.Context) error {
	request := n.edit
	// A pause must work with an older control plane, which would reject check_first.
	request.CheckFirst = !n.edit.DryRun && cmdutil.NeedsAdmission(n.a.Command)
	hasTerminal := n.a.ReadSecret != nil || n.a.StderrIsTerminal
	if hasTerminal { // until the plan is printed, Ctrl-C must leave everything as it was
		request.CheckFirst = false
	}
	request.DryRun = !request.CheckFirst
	result, err := n.c.PublishEdit(ctx, request)
	if refusal := cmdutil.RefusalOf(err); refusal.DryRun != nil {
		result, refusal.DryRun = refusal.DryRun, nil
		n.failure, err = err, nil
	}
	// Even a control plane's own error can be the answer to a retry, after the first attempt has submitted the edit.
	_, isUnsent := errors.AsType[*client.NotSentError](err)
	if err != nil && request.CheckFirst && !isUnsent {
		return withDoubt(err)
	}
	if err != nil {
		return err
	}
	n.result = *result
	switch refusal := cmdutil.RefusalOf(refusalError(result.Refusal)); {
	case refusal.Code == change.CodeExposure && len(unaccepted(refusal.Effects, n.edit.Accept)) > 0 && !n.edit.DryRun:
		n.edit.Accept, err = n.a.ConsentInstead(ctx, refusal, refusal.Effects, n.edit.Accept)
		if err != nil {
			return err
		}
		return n.preview(ctx)
	case refusal.Code == change.CodeDraft && result.Plan != nil && !n.edit.DryRun:
		return cmp.Or(n.checkBeforeDiscard(ctx), error(refusal))
	}
	if result.Refusal != nil || result.Plan == nil {
		return refusalError(result.Refusal)
	}
	if len(result.Plan.Zones) == 0 { // it edits only descriptions, or follows a waiting change
		return nil
	}
	flags := ApplyFlags{ApplyRequest: client.ApplyRequest{Safe: true}, accept: n.edit.Accept, dryRun: n.edit.DryRun}
	if err := n.a.printApplyPlan(ctx, n.c, result.Plan, false, &flags); err != nil {
		return err
	}
	n.a.warningsShown = true
	n.warnOfSite()
	n.a.warnOfUnprovedNames(result.Plan)
	return nil
}

// warnOfSite prints the warnings of the edited site that the plan lacks.
func (n *nowEdit) warnOfSite() {
	if n.result.Site == nil || n.a.JSON {
		return
	}
	n.a.NoteUnstripped(n.result.Site.Config)
	n.a.WarnOfPHP(n.result.Site.Config)
	for _, w := range n.result.Warnings {
		if !lint.IsSiteCode(w.Code) {
			n.a.Notef("warning: %s\n", safetext.Terminal(w.Message))
		}
	}
}

// checkBeforeDiscard returns what would stop the previewed edit once a conflicting draft is gone. A discard
// cannot be undone, so that comes first.
func (n *nowEdit) checkBeforeDiscard(ctx context.Context) error {
	err := n.consent(ctx)
	if stop, ok := errors.AsType[*EffectsError](err); ok {
		stop.shown = stop.declined // no plan was printed
	}
	return err
}

// consent asks about the effects of the previewed edit, and adds them to those that it accepts.
func (n *nowEdit) consent(ctx context.Context) (err error) {
	a := n.a
	needed := neededConsent(n.result.Plan, false)
	repair := func(checks []client.ImpactEffect) string {
		if n.edit.Checks != nil {
			return "correct the check, or repair what it tests"
		}
		return a.removeChecksFirst(ctx, n.c, checks, "--now")
	}
	if err := a.checkRefusal(unaccepted(needed, n.edit.Accept), repair); err != nil {
		return err
	}
	n.edit.Accept, err = a.consentTo(ctx, "edit", needed, n.edit.Accept)
	return err
}

// publishPlan sends the previewed edit unless it is submitted, and waits for the nodes.
func (n *nowEdit) publishPlan(ctx context.Context) (err error) {
	a := n.a
	if n.result.Change == nil {
		err = n.send(ctx)
	}
	if err != nil {
		return err
	}
	if n.result.Change == nil {
		return n.concludeUnchanged(ctx)
	}
	if err := n.conclude(ctx, true, &n.result.Change, &n.result); err != nil || a.JSON {
		return err
	}
	if n.result.Access != "" {
		a.Printf("%s\n", n.result.Access)
		a.Printf("next: gdn doctor %s checks it and shows the DNS records to set\n", ShellHost(n.result.Site.Host))
	}
	return nil
}

// send asks about the effects of the previewed edit, and submits it. If the control plane has tried that
// already, it only repeats a submission for which the queue had no room.
func (n *nowEdit) send(ctx context.Context) error {
	if err := n.consent(ctx); err != nil {
		return err
	}
	n.edit.BaseVersion = &n.result.BaseVersion
	err := n.submit(ctx, true, func() error {
		if failure := n.failure; failure != nil {
			n.failure = nil
			return failure
		}
		sent, err := n.c.PublishEdit(ctx, n.edit)
		if err == nil {
			n.result.Change, n.result.Revocable = sent.Change, sent.Revocable
		}
		return err
	})
	if leavesOutcomeOpen(err) {
		n.result.IfUnpublished = ""
	}
	return withDoubt(err)
}

func leavesOutcomeOpen(err error) bool {
	status := cmdutil.RefusalOf(err).Status
	return err != nil && (status == 0 || status >= http.StatusInternalServerError)
}

// withDoubt says that the request which failed with err may have submitted the edit, if so.
func withDoubt(err error) error {
	if !leavesOutcomeOpen(err) {
		return err
	}
	return cmdutil.Hint(err, "the edit may still be published; gdn change list shows that, and repeating the command is safe")
}

// concludeUnchanged reports an edit that the live version has already. It fails unless the nodes have
// that version, because a script may be repeating a command whose wait has failed.
func (n *nowEdit) concludeUnchanged(ctx context.Context) error {
	status, err := n.c.ZoneStatus(ctx, n.result.Zone)
	if err == nil && !n.edit.DryRun {
		d := status.Delivery
		if d.Serving < awaitedNodes(d) || (n.NeedsNode && d.Nodes == 0) {
			behind := fmt.Errorf("the live version has this edit already, but it has reached only %d of %s", d.Serving, cmdutil.Count(d.Nodes, "node"))
			return cmdutil.Hint(behind, "gdn status shows the state of the nodes; repeat the command to check again")
		}
		if d.Serving < d.Nodes {
			n.a.Notef("note: it is live on %d of %s; absent: %s\n", d.Serving, cmdutil.Count(d.Nodes, "node"), result.AbsenceText(d.Absent))
		}
	}
	if n.a.JSON {
		return n.a.PrintJSON(n.result)
	}
	n.a.Printf("nothing to publish: the live version has this already\n")
	if !n.repeatsPause() {
		n.a.noteRevocable(n.result.Revocable)
	}
	n.noteDraftOfSite(ctx)
	return nil
}

// repeatsPause reports whether the command only pauses a site. Its request holds the whole site, so the
// control plane cannot tell it from the repetition of a move.
func (n *nowEdit) repeatsPause() bool {
	put := n.edit.PutSite
	return put != nil && put.Config.Maintenance && cmdutil.OnlyPauses(n.a.Command)
}

// awaitedNodes omits the silent nodes, as a publication does, unless no node serves the zone.
func awaitedNodes(d *client.Delivery) int {
	awaited := d.Nodes
	if d.Absent == nil || d.Serving == 0 {
		return awaited
	}
	for _, node := range d.Absent.Nodes {
		if node.Presence == string(nodeproto.Silent) {
			awaited--
		}
	}
	return awaited
}

// noteDraftOfSite tells a user who may have meant to take back a saved option that it is still there.
func (n *nowEdit) noteDraftOfSite(ctx context.Context) {
	if n.result.Site == nil {
		return
	}
	host := n.result.Site.Host
	preview, err := n.c.Discard(ctx, n.result.Zone, client.DiscardRequest{Only: &[]string{host}, DryRun: true})
	if err == nil && len(preview.Zones) > 0 {
		n.a.Notef("note: %s also has a saved edit, which --now does not change; %s\n", host, n.a.SaveInstead())
	}
}

func (n *nowEdit) concludeDryRun() error {
	if err := unusableDirectory(n.result.Plan); err != nil {
		return err
	}
	if n.a.JSON {
		return n.a.PrintJSON(n.result)
	}
	n.a.Notef("dry run: nothing was changed\n")
	return nil
}

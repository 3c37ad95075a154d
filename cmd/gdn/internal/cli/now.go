package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/go-json-experiment/json"
	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/config/kinds"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// This file implements --now. A command supplies only its edit; package liveedit explains the rest.

const nowUsage = "publish only this edit, and wait until the nodes serve it; if that fails, nothing changes"

const nowHelp = `

With --now, the edit is checked against real traffic and published alone, or nothing changes. The exit
codes are those of gdn change wait. Without it, the edit joins the zone's draft for gdn apply --safe.`

// addNow gives a command --now, and the flags that need it.
func (f *changeFlags) addNow(a *app, cmd *cobra.Command) {
	a.verboseFlag(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&a.now, "now", false, nowUsage)
	flags.StringVarP(&f.message, "message", "m", "", messageHelp)
	acceptFlag(cmd, &f.accept, acceptHelp)
	flags.StringVar(&f.override, "override", "", overrideFreezeHelp)
	f.limit.add(cmd)
	markAdvanced(cmd, "override", "timeout")
	cmd.Long = cmp.Or(cmd.Long, cmd.Short+".") + nowHelp
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		return needPublish(cmd, a.now, "message", "accept", "override", "timeout")
	}
}

// checkNow returns a usage error if --now has a flag that contradicts it.
func (a *app) checkNow(cmd *cobra.Command) error {
	if !a.now {
		return nil
	}
	for _, name := range []string{"publish", "accept-disruption", "accept-rolled-back"} {
		if cmd.Flags().Changed(name) {
			return usagef(cmd, "--now cannot be combined with --%s", name)
		}
	}
	if waits, _ := cmd.Flags().GetBool("wait"); cmd.Flags().Changed("wait") && !waits {
		return usagef(cmd, "--now always waits; --timeout limits the wait")
	}
	return nil
}

// A nowEdit is one run of a command with --now.
type nowEdit struct {
	*changeWait
	edit client.Edit
	// vet, if set, can refuse the plan before anything is printed.
	vet func(*api.Plan) error
	// result is that of the dry run. It gains the change once there is one.
	result client.EditResult
	// passesProtection is set once a person has agreed to publish without a saved protection.
	passesProtection bool
}

func (a *app) newNowEdit(c *api.Client, e client.Edit, f changeFlags) *nowEdit {
	e.Message = f.message
	e.Accept = f.accept
	e.Override = f.override
	return &nowEdit{changeWait: a.newChangeWait(c, f.limit), edit: e}
}

// publishNow publishes one edit alone, and waits until the nodes serve it.
func (a *app) publishNow(ctx context.Context, c *api.Client, e client.Edit, f changeFlags) error {
	return a.newNowEdit(c, e, f).run(ctx)
}

// operationEdit returns the edit that consists of one operation.
func operationEdit(zoneName string, op client.Operation) client.Edit {
	return client.Edit{Zone: zoneName, Operations: []client.Operation{op}}
}

// setNow publishes a whole object. value has the form of the kind's API routes.
func (a *app) setNow(ctx context.Context, c *api.Client, zoneName string, k *kinds.Kind, name string, value any, f changeFlags) error {
	if ruleset, isWrapped := value.(api.Ruleset); isWrapped {
		value = ruleset.Rules
	}
	body, err := json.Marshal(value, json.Deterministic(true))
	if err != nil {
		return err
	}
	op := client.Operation{Op: string(change.Set), Kind: k.ID, Name: name, Value: body}
	return a.publishNow(ctx, c, operationEdit(zoneName, op), f)
}

func (n *nowEdit) run(ctx context.Context) error {
	err := n.preview(ctx)
	switch {
	case err != nil:
	case n.result.Plan == nil:
		err = n.concludeUnchanged(ctx)
	case n.edit.DryRun:
		err = n.concludeDryRun()
	default:
		err = n.publishPlan(ctx)
	}
	if err == nil {
		return nil
	}
	if n.a.json && n.change == nil && n.result.Plan != nil { // its impact explains the refusal
		err = cmp.Or(n.a.printJSON(n.result), err)
	}
	return n.explain(ctx, err)
}

// preview makes the dry run, and prints its plan.
func (n *nowEdit) preview(ctx context.Context) error {
	dryRun := n.edit
	dryRun.DryRun = true
	result, err := n.c.PublishEdit(ctx, dryRun)
	if err != nil {
		return err
	}
	n.result = *result
	switch refusal := refusalOf(refusalError(result.Refusal)); {
	case refusal.Code == change.CodeExposure && len(unaccepted(refusal.Effects, n.edit.Accept)) > 0 && !n.edit.DryRun:
		n.edit.Accept, err = n.a.consentInstead(ctx, refusal, refusal.Effects, n.edit.Accept)
		if err != nil {
			return err
		}
		n.passesProtection = true
		return n.preview(ctx)
	case refusal.Code == change.CodeDraft && result.Plan != nil && !n.edit.DryRun:
		return cmp.Or(n.checkBeforeDiscard(ctx), error(refusal))
	}
	if result.Refusal != nil || result.Plan == nil {
		return refusalError(result.Refusal)
	}
	if n.vet != nil {
		if err := n.vet(result.Plan); err != nil {
			return err
		}
	}
	if len(result.Plan.Zones) == 0 { // it edits only descriptions, or follows a waiting change
		return nil
	}
	flags := applyFlags{ApplyRequest: api.ApplyRequest{Safe: true}, accept: n.edit.Accept, dryRun: n.edit.DryRun}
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
	if n.result.Site == nil || n.a.json {
		return
	}
	n.a.noteUnstripped(n.result.Site.Config)
	n.a.warnOfPHP(n.result.Site.Config)
	n.a.warnOfSite(&client.Site{Warnings: n.result.Warnings}, siteOutput{publishes: true})
}

// checkBeforeDiscard returns what would stop the previewed edit once a conflicting draft is gone. A discard
// cannot be undone, so that comes first.
func (n *nowEdit) checkBeforeDiscard(ctx context.Context) error {
	if n.vet != nil {
		if err := n.vet(n.result.Plan); err != nil {
			return err
		}
	}
	err := n.consent(ctx)
	if stop, ok := errors.AsType[*effectsError](err); ok {
		stop.shown = stop.declined // no plan was printed
	}
	return err
}

// consent asks about the effects of the previewed edit, and adds them to those that it accepts.
func (n *nowEdit) consent(ctx context.Context, doubts ...doubt) (err error) {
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
	n.edit.Accept, err = a.consentTo(ctx, "edit", needed, n.edit.Accept, doubts...)
	return err
}

// publishPlan asks about the effects of the previewed edit, sends it and waits for the nodes.
func (n *nowEdit) publishPlan(ctx context.Context) (err error) {
	a := n.a
	var doubts []doubt
	if !n.passesProtection {
		doubts = doubtsAbout(n.result.Plan)
	}
	if err := n.consent(ctx, doubts...); err != nil {
		return err
	}
	n.edit.BaseVersion = &n.result.BaseVersion
	err = n.submit(ctx, true, func() error {
		sent, err := n.c.PublishEdit(ctx, n.edit)
		if err == nil {
			n.result.Change = sent.Change
		}
		return err
	})
	if status := refusalOf(err).Status; err != nil && (status == 0 || status >= http.StatusInternalServerError) {
		n.result.IfUnpublished = ""
		return hint(err, "the edit may still be published; gdn change list shows that, and repeating the command is safe")
	}
	if err != nil {
		return err
	}
	if n.result.Change == nil {
		return n.concludeUnchanged(ctx)
	}
	if err := n.conclude(ctx, true, &n.result.Change, &n.result); err != nil || a.json {
		return err
	}
	if n.result.Access != "" {
		a.printf("%s\n", n.result.Access)
		a.printf("next: gdn doctor %s checks it and shows the DNS records to set\n", shellHost(n.result.Site.Host))
	}
	return nil
}

// doubtsAbout asks about a rolled-back protection. Unlike a draft, it does not stop the edit.
func doubtsAbout(p *api.Plan) (doubts []doubt) {
	for _, w := range p.Warnings {
		if w.Code == "may_open" {
			doubts = append(doubts, doubt{fact: safetext.Terminal(w.String()), question: "Is that intended?", declined: errors.New("nothing was published")})
		}
	}
	return doubts
}

// concludeUnchanged reports an edit that the live version has already. It fails unless the nodes have
// that version, because a script may be repeating a command whose wait has failed.
func (n *nowEdit) concludeUnchanged(ctx context.Context) error {
	status, err := n.c.ZoneStatus(ctx, n.result.Zone)
	if err == nil && status.Delivery != nil && !n.edit.DryRun {
		d := status.Delivery
		if d.Serving < awaitedNodes(d) || (n.needsNode && d.Nodes == 0) {
			behind := fmt.Errorf("the live version has this edit already, but it has reached only %d of %s", d.Serving, count(d.Nodes, "node"))
			return hint(behind, "gdn status shows the state of the nodes; repeat the command to check again")
		}
		if d.Serving < d.Nodes {
			n.a.notef("note: it is live on %d of %s; absent: %s\n", d.Serving, count(d.Nodes, "node"), describe.Absence(d.Absent))
		}
	}
	if n.a.json {
		return n.a.printJSON(n.result)
	}
	n.a.printf("nothing to publish: the live version has this already\n")
	n.noteDraftOfSite(ctx)
	return nil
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
	preview, err := n.c.Discard(ctx, n.result.Zone, api.DiscardRequest{Only: &[]string{host}, DryRun: true})
	if err == nil && len(preview.Zones) > 0 {
		n.a.notef("note: %s also has a saved edit, which --now does not change; %s\n", host, n.a.saveInstead())
	}
}

func (n *nowEdit) concludeDryRun() error {
	if err := unusableDirectory(n.result.Plan); err != nil {
		return err
	}
	if n.a.json {
		return n.a.printJSON(n.result)
	}
	n.a.notef("dry run: nothing was changed\n")
	return nil
}

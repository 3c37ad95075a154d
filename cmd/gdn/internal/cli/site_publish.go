package cli

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

const sitePublishHelp = `

Advanced use:

With --publish, the command saves the edit and runs gdn apply --safe for the zone. That
includes the zone's other saved edits. Only site commands leave out those that were refused or rolled
back. On a terminal, it asks before it publishes a colleague's. If you decline an effect there, the edit
is taken back. After any other refusal, it stays saved.`

// sitePublishFlags are the flags with which a site command previews or publishes its edit.
type sitePublishFlags struct {
	publish bool
	apply   applyFlags
	limit   waitLimit
}

func (f *sitePublishFlags) add(a *app, cmd *cobra.Command, dryRun *bool) {
	a.verboseFlag(cmd)
	flags := cmd.Flags()
	flags.BoolVar(dryRun, "dry-run", false, "check and print the changes without saving them")
	flags.BoolVar(&f.publish, "publish", false, "save the edit, and publish it with the zone's other saved edits")
	flags.BoolVar(&a.now, "now", false, nowUsage)
	f.limit.add(cmd)
	flags.StringVarP(&f.apply.Message, "message", "m", "", messageHelp)
	acceptFlag(cmd, &f.apply.accept, acceptHelp)
	flags.StringVar(&f.apply.how.override, "override", "", overrideFreezeHelp)
	waits := flags.Bool("wait", true, "accepted as for records; --publish always waits")
	_ = flags.MarkHidden("wait") // it has just been defined
	markAdvanced(cmd, "override", "publish", "timeout")
	f.apply.how.timeout = nodesTimeout
	cmd.Long += nowHelp + sitePublishHelp
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := cmp.Or(a.checkNow(cmd), needPublish(cmd, a.now, "timeout")); err != nil {
			return err
		}
		if !*waits {
			return usagef(cmd, "--publish always waits; to publish without waiting, use gdn apply --safe --wait=false")
		}
		return needPublish(cmd, f.publish || a.now, "message", "accept", "override", "wait")
	}
}

// forNow returns the flags that --now uses.
func (f *sitePublishFlags) forNow() changeFlags {
	return changeFlags{message: f.apply.Message, override: f.apply.how.override, accept: f.apply.accept, limit: f.limit}
}

// siteOutput says how a site command ends.
type siteOutput struct {
	dryRun, publishes bool
}

func (f *sitePublishFlags) output(dryRun bool) siteOutput {
	return siteOutput{dryRun: dryRun, publishes: f.publish && !dryRun}
}

// publishSite publishes the zone of an edit if the flags ask for that.
func (a *app) publishSite(ctx context.Context, c *api.Client, edit savedEdit, f *sitePublishFlags, o siteOutput) (err error) {
	if !o.publishes {
		return nil
	}
	if a.interactive() {
		edit.after, err = a.readZone(ctx, c, edit.zone)
		if err != nil {
			return err
		}
	}
	apply := f.apply
	apply.Scope = &api.Scope{Zones: []string{edit.zone}, Site: edit.host}
	if apply.how.override != "" {
		apply.Rollout = &api.RolloutOptions{Override: apply.how.override}
	}
	apply.takeSafePath()
	a.continueAsApply(edit.zone)
	err = a.apply(ctx, c, apply)
	if stoppingEffects(err).declined {
		a.alternatives = nil // they concern the saved edit
		return edit.takeBack(ctx, c)
	}
	// These errors speak only of the publication.
	if hasProblems(err) || refusalOf(err).Code == change.CodeExposure {
		a.alternatives = append(a.alternatives, a.offer(remedy.DropRefused, edit.discardCommand()))
	}
	if refusalOf(err).NothingHere() {
		a.alternatives = append(a.alternatives, "your edit is saved; "+remedy.ApplyShared.Run(remedy.ApplyCommand(edit.zone)))
	}
	return err
}

// keepOmitting makes later hints leave out the same edits as the plan of a site command.
func (a *app) keepOmitting(p *api.Plan, scope *api.Scope) {
	isOmission := func(w plan.Problem) bool { return w.Code == model.CodeEditLeftOut }
	if slices.ContainsFunc(p.Warnings, isOmission) && !a.command.Flags().Changed("site") {
		a.impliedArgs = []string{"--site", scope.Site}
	}
}

// continueAsApply makes later hints repeat an apply of the zone instead of this command. The edit is
// saved, so repeating a removal would fail.
func (a *app) continueAsApply(zoneName string) {
	sharedWithApply := func(name string) bool {
		return a.command.InheritedFlags().Lookup(name) != nil || slices.Contains([]string{"message", "accept", "override", "json", "verbose"}, name)
	}
	args := []string{"apply", "--safe", "--zone", zoneName}
	for rest := a.args; len(rest) > 0 && rest[0] != "--"; {
		flag, length := flagAt(a.command.Flags(), rest)
		if flag != nil && sharedWithApply(flag.Name) {
			args = append(args, rest[:length]...)
		}
		rest = rest[length:]
	}
	a.args = args
}

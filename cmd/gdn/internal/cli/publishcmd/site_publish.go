package publishcmd

import (
	"cmp"
	"context"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/config/site"
	"github.com/guardyn-edge/guardyn/internal/config/sitecheck"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
)

const sitePublishHelp = `

Advanced use:

With --publish, the command saves the edit and runs gdn apply --safe for the zone. That
includes the zone's other saved edits. Only site commands leave out those that were refused or rolled
back. On a terminal, it asks before it publishes a colleague's. If you decline an effect there, the edit
is taken back. After any other refusal, it stays saved.`

// SitePublishFlags are the flags with which a site command previews or publishes its edit.
type SitePublishFlags struct {
	publish bool
	apply   ApplyFlags
	limit   waitLimit
}

func (f *SitePublishFlags) Add(a *Publisher, cmd *cobra.Command, dryRun *bool) {
	a.VerboseFlag(cmd)
	flags := cmd.Flags()
	flags.BoolVar(dryRun, "dry-run", false, "check and print the changes without saving them")
	flags.BoolVar(&f.publish, "publish", false, "save the edit, and publish it with the zone's other saved edits")
	flags.BoolVar(&a.Now, "now", false, NowUsage)
	f.limit.add(cmd)
	flags.StringVarP(&f.apply.Message, "message", "m", "", messageHelp)
	AcceptFlag(cmd, &f.apply.accept, AcceptHelp)
	flags.StringVar(&f.apply.How.override, "override", "", OverrideFreezeHelp)
	waits := flags.Bool("wait", true, "accepted as for records; --publish always waits")
	_ = flags.MarkHidden("wait") // it has just been defined
	cmdutil.MarkAdvanced(cmd, "override", "publish", "timeout")
	f.apply.How.timeout = nodesTimeout
	cmd.Long += NowHelp + sitePublishHelp
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := cmp.Or(a.CheckNow(cmd), NeedPublish(cmd, a.Now, "timeout")); err != nil {
			return err
		}
		if !*waits {
			return cmdutil.Usagef(cmd, "--publish always waits; to publish without waiting, use gdn apply --safe --wait=false")
		}
		return NeedPublish(cmd, f.publish || a.Now, "message", "accept", "override", "wait")
	}
}

// ForNow returns the flags that --now uses.
func (f *SitePublishFlags) ForNow() ChangeFlags {
	return ChangeFlags{message: f.apply.Message, Override: f.apply.How.override, Accept: f.apply.accept, Limit: f.limit}
}

// SiteOutput says how a site command ends.
type SiteOutput struct {
	DryRun, Publishes bool
}

func (f *SitePublishFlags) Output(dryRun bool) SiteOutput {
	return SiteOutput{DryRun: dryRun, Publishes: f.publish && !dryRun}
}

// PublishSite publishes the zone of an edit if the flags ask for that.
func (a *Publisher) PublishSite(ctx context.Context, c *client.Client, edit SavedEdit, f *SitePublishFlags, o SiteOutput) (err error) {
	if !o.Publishes {
		return nil
	}
	if a.Interactive() {
		edit.after, err = a.readZone(ctx, c, edit.Zone)
		if err != nil {
			return err
		}
	}
	apply := f.apply
	apply.Scope = &client.Scope{Zones: []string{edit.Zone}, Site: edit.Host}
	if apply.How.override != "" {
		apply.Rollout = &client.RolloutOptions{Override: apply.How.override}
	}
	apply.takeSafePath()
	a.continueAsApply(edit.Zone)
	err = a.apply(ctx, c, apply)
	if StoppingEffects(err).declined {
		a.alternatives = nil // they concern the saved edit
		return edit.takeBack(ctx, c)
	}
	// These errors speak only of the publication.
	if hasProblems(err) || cmdutil.RefusalOf(err).Code == change.CodeExposure {
		a.alternatives = append(a.alternatives, a.Offer(remedy.DropRefused, edit.discardCommand()))
	}
	if cmdutil.RefusalOf(err).NothingHere() {
		a.alternatives = append(a.alternatives, "your edit is saved; "+remedy.ApplyShared.Run(remedy.ApplyCommand(edit.Zone)))
	}
	return err
}

// keepOmitting makes later hints leave out the same edits as the plan of a site command.
func (a *Publisher) keepOmitting(p *client.Plan, scope *client.Scope) {
	isOmission := func(w plan.Problem) bool { return w.Code == model.CodeEditLeftOut }
	if slices.ContainsFunc(p.Warnings, isOmission) && !a.Command.Flags().Changed("site") {
		a.ImpliedArgs = []string{"--site", scope.Site}
	}
}

// continueAsApply makes later hints repeat an apply of the zone instead of this command. The edit is
// saved, so repeating a removal would fail.
func (a *Publisher) continueAsApply(zoneName string) {
	sharedWithApply := func(name string) bool {
		return a.Command.InheritedFlags().Lookup(name) != nil || slices.Contains([]string{"message", "accept", "override", "json", "verbose"}, name)
	}
	args := []string{"apply", "--safe", "--zone", zoneName}
	for rest := a.Args; len(rest) > 0 && rest[0] != "--"; {
		flag, length := cmdutil.FlagAt(a.Command.Flags(), rest)
		if flag != nil && sharedWithApply(flag.Name) {
			args = append(args, rest[:length]...)
		}
		rest = rest[length:]
	}
	a.Args = args
}

func (a *Publisher) WarnOfSite(s *client.Site, o SiteOutput) {
	for _, w := range s.Warnings {
		if o.Publishes && sitecheck.IsCode(w.Code) {
			continue // the plan repeats it
		}
		a.Notef("warning: %s\n", safetext.Terminal(w.Message))
	}
}

// PrintSiteJSON prints the result of an edit, unless the result of publishing it follows.
func (a *Publisher) PrintSiteJSON(result any, o SiteOutput) error {
	if o.Publishes {
		return nil
	}
	return a.PrintJSON(result)
}

// ShellHost quotes a wildcard for a command that the user may paste.
func ShellHost(host string) string {
	if strings.HasPrefix(host, "*") {
		return "'" + host + "'"
	}
	return host
}

// NoteUnstripped points out a prefix that is probably meant to be the directory itself.
func (a *Publisher) NoteUnstripped(c client.SiteConfig) {
	for _, prefix := range slices.Sorted(maps.Keys(c.Paths)) {
		p := c.Paths[prefix]
		listsPrefix := slices.ContainsFunc(p.PHPStatic, func(entry string) bool { return filename.Within(entry, prefix) })
		if p.PHPRoot != "" && !p.Strip && !listsPrefix {
			a.Notef("note: %s/x.php is the script %s%s/x.php; to make it %s/x.php, add --strip\n", prefix, p.PHPRoot, prefix, p.PHPRoot)
		}
		if p.Files != "" && !p.Strip && path.Base(p.Files) == path.Base(prefix) {
			a.Notef("note: %s/x is the file %s%s/x; to make it %s/x, add --strip\n", prefix, p.Files, prefix, p.Files)
		}
	}
}

// WarnOfPHP looks for PHP files on this machine, which is often a node. Nodes look too, but only for a
// safe change, and not for the very first version.
func (a *Publisher) WarnOfPHP(c client.SiteConfig) {
	parts := append([]client.SitePath{site.Root(c)}, slices.Collect(maps.Values(c.Paths))...)
	for _, p := range parts {
		if p.Files == "" || p.Fallback == zone.FallbackOrigin {
			continue
		}
		entries, _ := os.ReadDir(p.Files) // the directory need not exist here
		i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return filename.IsPHP(e.Name()) })
		if i >= 0 {
			a.Notef("warning: nodes neither run nor send PHP files such as %s; use --php in place of --files, or send their requests to the application with --origin URL --fallback origin\n",
				safetext.Terminal(path.Join(p.Files, entries[i].Name())))
		}
	}
}

package bridgecmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/bridgehost"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

func (a *Commands) bridgeStatusCommand() *cobra.Command {
	var url string
	return bridgeURLFlag(a.JSONFlag(&cobra.Command{
		Use:   "status",
		Short: "Show a bridge member's configuration version, sessions and routes",
		Long: `Show a bridge member's running and stored configuration versions, its rollout state, and the status
of its sessions and routes.`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.bridgeClient(url)
			if err != nil {
				return err
			}
			s, err := c.Status(cmd.Context())
			if err != nil {
				return bridgeError(err)
			}
			if a.JSON {
				return a.PrintJSON(s)
			}
			return a.printBridgeStatus(s)
		},
	}), &url)
}

func (a *Commands) printBridgeStatus(s host.Status) error {
	line := func(name, format string, args ...any) { a.Printf("%-10s %s\n", name, fmt.Sprintf(format, args...)) }
	if s.Member != "" {
		line("member", "%s", s.Member)
	}
	ready := "not ready"
	if s.Ready {
		ready = "ready"
	}
	line("state", "%s, %s", s.Phase, ready)
	if s.Digest != "" {
		line("runs", "version %d (%s), %s", s.Version, s.Rung, s.Digest)
	}
	held := string(s.Source.State)
	if s.Source.Digest != "" {
		held = fmt.Sprintf("version %d, %s", s.Source.Version, s.Source.Digest)
	}
	line("source", "%s: %s", s.Source.Home, held)
	if s.Source.Reason != "" {
		line("", "%s: %s", s.Source.Verb, s.Source.Reason)
	}
	if s.Rollout != nil {
		a.printBridgeRollout(line, s)
	}
	for _, d := range slices.Concat(s.Degraded, s.HolderProblems) {
		line("degraded", "%s", d)
	}
	for _, w := range s.Warnings {
		line("warning", "%s: %s", w.Path, w.Message)
	}
	if len(s.Sessions) > 0 {
		a.Printf("\n")
		t := &cmdutil.Table{Head: []string{"SESSION", "KIND", "STATE", "SINCE", "CONVERGED"}}
		for _, x := range s.Sessions {
			t.Row(x.ID, string(x.Kind), string(x.State), cmdutil.Moment(x.Since), told(x.Converged, x.Detail))
		}
		if err := a.PrintTable(t, nil); err != nil {
			return err
		}
	}
	for _, x := range s.Sessions {
		if x.State == bridge.Standby && x.Holder != "" {
			a.Printf("session %s runs on %s\n", safetext.Terminal(x.ID), safetext.Terminal(x.Holder))
		}
	}
	if len(s.Routes) == 0 {
		return nil
	}
	a.Printf("\n")
	t := &cmdutil.Table{Head: []string{"ROUTE", "DELIVERED", "REFUSED", "IN FLIGHT", "CONVERGED"}}
	for _, x := range s.Routes {
		t.Row(x.ID, fmt.Sprint(x.Delivered), fmt.Sprint(x.Refused), fmt.Sprint(x.InFlight), told(x.Converged, x.Detail))
	}
	if err := a.PrintTable(t, nil); err != nil {
		return err
	}
	for _, x := range s.Routes {
		if counts := undelivered(x); counts != "" {
			a.Printf("route %s has not delivered: %s\n", safetext.Terminal(x.ID), counts)
		}
		if age := time.Duration(x.OldestAgeMillis) * time.Millisecond; age >= time.Second {
			a.Printf("route %s received its oldest undelivered message %s ago\n", safetext.Terminal(x.ID), age.Round(time.Second))
		}
		if x.Downgraded > 0 {
			a.Printf("route %s has delivered %d at a lower QoS or without the retain flag, because of the target's limits\n",
				safetext.Terminal(x.ID), x.Downgraded)
		}
	}
	return nil
}

// undelivered lists the non-zero counts of a route that have no column in the table.
func undelivered(r bridge.RouteStatus) string {
	var parts []string
	for _, x := range []struct {
		n     uint64
		label string
	}{
		{r.Filtered, "filtered out"},
		{r.Failed, "failed in the filter"},
		{r.Expired, "expired"},
		{r.Oversized, "oversized"},
		{r.Overflowed, "overflowed"},
		{r.Unmatched, "unmatched"},
		{r.Looped, "looped"},
		{uint64(r.Waiting), "waiting"},
		{uint64(r.Held), "held until the trial ends"},
	} {
		if x.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", x.n, x.label))
		}
	}
	return strings.Join(parts, ", ")
}

func (a *Commands) printBridgeRollout(line func(name, format string, args ...any), s host.Status) {
	r := s.Rollout
	if r.Generation > 0 {
		parts := []string{fmt.Sprintf("generation %d, version %d, %s", r.Generation, r.Version, r.State)}
		for _, x := range []struct {
			is   bool
			word string
		}{{r.Acked, "acked"}, {r.Nacked, "nacked"}, {r.ConfirmPending, "on trial"}, {r.Converged, "converged"}, {r.Stale, "the rollout store is unreachable"}} {
			if x.is {
				parts = append(parts, x.word)
			}
		}
		line("rollout", "%s", strings.Join(parts, "; "))
	}
	if len(s.WaitingFor) > 0 {
		line("waits for", "%s", strings.Join(s.WaitingFor, ", "))
	}
	if r.Reason != "" {
		line("reason", "%s", r.Reason)
	}
	for _, note := range s.Notes {
		line("note", "%s", note)
	}
	if r.BaselineOutcome != "" {
		line("baseline", "%s: %s", r.BaselineOutcome, r.BaselineReason)
	}
	if r.TerminalReason != "" {
		line("gave up", "generation %d: %s", r.TerminalGeneration, r.TerminalReason)
	}
}

// told formats a table cell as "yes", "no" or "no: reason".
func told(yes bool, why string) string {
	switch {
	case yes:
		return "yes"
	case why == "":
		return "no"
	}
	return "no: " + why
}

func (a *Commands) bridgeMigrateCommand() *cobra.Command {
	var source, rolloutStore, leaseStore string
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Create or upgrade the tables of a bridge's source and stores",
		Long: `Create the tables of a bridge's source and stores, or upgrade them to this build's version.
It is safe to run this command repeatedly or concurrently. Only the given source and stores are
migrated. File sources and memory stores need no migration.`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			source, rolloutStore, leaseStore = a.Setting(source, cmdutil.EnvBridgeSource, ""), a.Setting(rolloutStore, cmdutil.EnvBridgeRollouts, ""), a.Setting(leaseStore, cmdutil.EnvBridgeLeases, "")
			if source+rolloutStore+leaseStore == "" {
				return cmdutil.Usagef(cmd, "name at least one of --source, --rollout-store and --lease-store")
			}
			if err := bridgehost.MigrateBridge(cmd.Context(), source, rolloutStore, leaseStore); err != nil {
				return bridgeStoreError(err)
			}
			a.Notef("the bridge's tables are up to date\n")
			return nil
		},
	}
	cmd.Flags().StringVar(&source, "source", "", "`URL` of the source (default $"+cmdutil.EnvBridgeSource+")")
	cmd.Flags().StringVar(&rolloutStore, "rollout-store", "", "`URL` of the rollout store (default $"+cmdutil.EnvBridgeRollouts+")")
	cmd.Flags().StringVar(&leaseStore, "lease-store", "", "`URL` of the lease store (default $"+cmdutil.EnvBridgeLeases+")")
	return cmd
}

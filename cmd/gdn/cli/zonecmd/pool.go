package zonecmd

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// poolStatusEvery is the polling interval for --watch.
const poolStatusEvery = 2 * time.Second

func (a *Commands) poolStatusCommand() *cobra.Command {
	var watch bool
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "status ZONE [NAME]",
		Short: "Show origin health as reported by the nodes",
		Long: `Show origin health as reported by the nodes. Nodes report changes within seconds.

SERVING is "2/3" when two of three reporting nodes send traffic to the origin. STATE gives the reason
on the other nodes: unhealthy (health checks failed), ejected (out of service after failed requests)
or failing (the latest requests failed, but it is still in service).

With --watch, the status is printed again on every change until you interrupt the command.`,
		Args: cmdutil.Args(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			var last []client.PoolStatus
			for {
				now, err := poolStatus(cmd.Context(), c, args)
				if err != nil {
					if watch && cmd.Context().Err() != nil {
						return nil
					}
					return err
				}
				if last == nil || !reflect.DeepEqual(now, last) {
					if last != nil && !a.JSON {
						a.Printf("\n%s\n", cmdutil.Moment(time.Now()))
					}
					if err := a.printPoolStatus(now); err != nil {
						return err
					}
					last = now
				}
				if !watch || !wait.Sleep(cmd.Context(), poolStatusEvery) {
					return nil
				}
			}
		},
	})
	cmd.Flags().BoolVar(&watch, "watch", false, "print the status again whenever it changes")
	return cmd
}

// poolStatus fetches the status of the named pool, or of all the zone's pools.
func poolStatus(ctx context.Context, c *client.Client, args []string) ([]client.PoolStatus, error) {
	if len(args) == 1 {
		return cmdutil.Collect(ctx, 0, func(ctx context.Context, o client.PageOptions) (*client.Page[client.PoolStatus], error) {
			return c.PoolStatuses(ctx, args[0], o)
		})
	}
	one, err := c.PoolStatus(ctx, args[0], args[1])
	if err != nil {
		return nil, err
	}
	return []client.PoolStatus{*one}, nil
}

func (a *Commands) printPoolStatus(all []client.PoolStatus) error {
	t := &cmdutil.Table{Head: []string{"POOL", "ORIGIN", "ADDRESS", "SERVING", "STATE", "SINCE", "ERROR"}}
	unknown, nodes, unlisted := 0, 0, 0
	for _, p := range all {
		for _, o := range slices.Concat(p.Origins, p.Retiring) {
			serving := fmt.Sprintf("%d/%d", o.Serving, p.Nodes)
			if o.Unpublished {
				serving = "-"
			}
			t.Row(p.Pool, o.Name, o.Address, serving, originState(p, o)+overdueChecks(p, o)+pendingOriginEdits[o.Pending], cmdutil.Moment(o.Since), o.Error)
		}
		unknown, nodes, unlisted = p.Unknown, p.Nodes, max(unlisted, p.OverdueUnknown)
	}
	if err := a.PrintTable(t, all); err != nil {
		return err
	}
	if !a.JSON && len(all) > 0 && unknown > 0 {
		a.Notef("no pool status from %s of %d: not seen for five minutes, or running a version that does not report it\n", cmdutil.Count(unknown, "node"), unknown+nodes)
	}
	if !a.JSON && unlisted > 0 {
		a.Notef("health checks may be overdue on %s with too many overdue pools to list\n", cmdutil.Count(unlisted, "node"))
	}
	return nil
}

// overdueChecks qualifies the state of an origin that is checked in a pool whose checks are overdue.
func overdueChecks(p client.PoolStatus, o client.OriginStatus) string {
	if p.Overdue == 0 || o.Serving+o.Unhealthy+o.Ejected+o.Failing == 0 {
		return ""
	}
	return fmt.Sprintf("; pool's checks overdue on %d", p.Overdue)
}

// pendingOriginEdits describes the values of OriginStatus.Pending.
var pendingOriginEdits = map[string]string{
	"disable": "; disabling not published",
	"address": "; new address not published",
	"remove":  "; removal not published",
}

func originState(p client.PoolStatus, o client.OriginStatus) string {
	switch {
	case !o.Enabled && o.Pending == "":
		return "disabled"
	case o.Unpublished:
		return "not published"
	case p.Nodes == 0:
		return "unknown"
	case o.Unhealthy+o.Ejected+o.Failing == 0:
		return "serving"
	}
	var states []string
	for i, n := range []int{o.Unhealthy, o.Ejected, o.Failing} {
		if n > 0 {
			states = append(states, fmt.Sprintf("%s on %d", [...]string{"unhealthy", "ejected", "failing"}[i], n))
		}
	}
	down := strings.Join(states, ", ")
	if len(o.DownOn) > 0 {
		down += " (" + cmdutil.Join(o.DownOn) + ")"
	}
	return down
}

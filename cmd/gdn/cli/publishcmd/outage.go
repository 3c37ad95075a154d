package publishcmd

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const holdAdvice = "to go back without the control plane, run this on each node: gdn node hold --list, then gdn node hold --undo VERSION"

// outageCheck is the interval and the timeout of the readiness checks during a repair.
const outageCheck = 2 * time.Second

// repair runs an undo or a rollback. If the control plane cannot do it, repair names the command that
// can. A request can hang for minutes, so the advice does not wait for its error.
func (a *Publisher) repair(ctx context.Context, c *client.Client, run func() error) error {
	watchCtx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	if !a.JSON {
		watching.Go(func() { a.warnOfOutage(watchCtx, c) })
	}
	err := run()
	cancel()
	watching.Wait()
	if ctx.Err() != nil {
		return err
	}
	return a.adviseHold(err)
}

// adviseHold adds holdAdvice to an error that an outage has caused.
func (a *Publisher) adviseHold(err error) error {
	if !isOutage(err) {
		return err
	}
	if _, usual := a.explain(err); usual != "" {
		return cmdutil.Hint(err, "%s\n      %s", holdAdvice, usual)
	}
	return cmdutil.Hint(err, holdAdvice)
}

// warnOfOutage prints holdAdvice once the control plane fails a readiness check.
func (a *Publisher) warnOfOutage(ctx context.Context, c *client.Client) {
	for wait.Sleep(ctx, outageCheck) {
		check, cancel := context.WithTimeout(ctx, outageCheck)
		err := c.Ready(check)
		cancel()
		if ctx.Err() == nil && isOutage(err) {
			a.Notef("warning: still waiting for the control plane or its database; %s\n", holdAdvice)
			return
		}
	}
}

// isOutage reports whether the control plane has failed or is unreachable, as opposed to refusing.
func isOutage(err error) bool {
	_, unreachable := errors.AsType[net.Error](err)
	_, stopped := errors.AsType[*cmdutil.StoppedError](err)
	return unreachable || stopped || cmdutil.RefusalOf(err).Status >= http.StatusInternalServerError
}

package servercmd

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/joinhost"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

const (
	// joinReadyTimeout is how long gdn join waits for the node to load its configuration.
	joinReadyTimeout = 2 * time.Minute
	JoinReadyPoll    = 200 * time.Millisecond
)

// start starts the node, and reports what it can serve.
func (j *joiner) start(ctx context.Context) error {
	if !j.home.Service {
		return j.runInForeground(ctx)
	}
	err := joinhost.StartService(ctx)
	if err == nil {
		j.Printf("started the service %s, which also starts at boot\n", joinhost.Unit)
		err = j.reportSites(ctx)
	}
	if err != nil {
		return cmdutil.Hint(err, "the node has joined; see journalctl -u %s, fix the cause, and repeat the command", joinhost.Unit)
	}
	return nil
}

func (j *joiner) runInForeground(ctx context.Context) error {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return j.runEdge(ctx, func() {
		// Without this entry, other commands need the node's directory.
		_ = j.EditContexts(func(s *cmdutil.SavedContexts) error {
			s.Node = j.home.StateDir
			return nil
		})
		j.Printf("leave this running; to start the node again, use gdn edge --env-file %s\n", remedy.Quote(j.home.EnvFile))
		reporting.Go(func() {
			if err := j.reportSites(ctx); err != nil && ctx.Err() == nil {
				j.Printf("warning: %s; the log has the cause\n", err.Error())
			}
		})
	})
}

// reportSites prints the result of the node's site check. The node runs the check itself, because a
// service has other permissions than this command.
func (j *joiner) reportSites(ctx context.Context) error {
	if j.unpublished {
		j.Printf("nothing is published yet; the node will serve the first version\n")
		return nil
	}
	check, err := j.awaitSiteCheck(ctx)
	if err != nil {
		return err
	}
	for _, site := range check.Failing {
		if site.Partly {
			j.Printf("! can serve %s only in part\n", site.Host)
		} else {
			j.Printf("✗ cannot serve %s\n", site.Host)
		}
		for _, cause := range site.Causes {
			j.Printf("    %s\n", cause)
		}
	}
	if check.Skipped > 0 {
		j.Printf("! the time ran out before the check of %s\n", cmdutil.Count(check.Skipped, "site"))
	}
	total := check.Passed + check.Skipped + len(check.Failing)
	j.Printf("serving version %d; %d of %s passed the check of origins, files and certificates\n", check.Version, check.Passed, cmdutil.Count(total, "site"))
	if len(check.Failing) > 0 {
		j.Printf("fix the others before you send their visitors to this server\n")
	}
	return nil
}

func (j *joiner) awaitSiteCheck(ctx context.Context) (edgehost.SiteCheck, error) {
	admin := reachable(j.Setting("", cmdutil.EnvAdminListen, defaultNodeAdmin))
	deadline := time.Now().Add(joinReadyTimeout)
	for {
		check, err := edgehost.CheckSites(ctx, admin, j.Getenv(cmdutil.EnvNodeToken))
		switch {
		case err != nil:
			return check, fmt.Errorf("check the node's sites: %w", err)
		case check.Unready == "":
			return check, nil
		case time.Now().After(deadline):
			return check, fmt.Errorf("the node is not ready after %s: %s", joinReadyTimeout, check.Unready)
		}
		if !wait.Sleep(ctx, JoinReadyPoll) {
			return check, ctx.Err()
		}
	}
}

package run

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/mqtt"
	"github.com/guardyn-edge/guardyn/bridge/nats"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/bridge/webhook"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// A trial needs seconds to give up on a wrong address, and a busy source's queue overflows in that time.
// So the address is tried while the old session still runs. Wrong credentials end a trial at once, and
// are tried beforehand only for an undo, which has no trial.

// A move is a session that a change gives to a route in place of another, which is zero if there is none.
type move struct{ from, to document.Session }

// movesOf returns the moves that need a probe.
func movesOf(edits []edit, purpose bridge.Purpose) (all []move) {
	undo := purpose == bridge.ForUndo
	for _, e := range edits {
		// A new destination that is down would block the other routes of a running MQTT source.
		_, sourceRuns := e.old.Session(e.isSource.ID)
		mayBlock := sourceRuns && e.isSource.Kind == document.MQTT && !undo
		for _, ids := range [][2]string{
			{e.was.From.Session, e.is.From.Session}, {e.was.To.Session, e.is.To.Session}, {e.was.DeadLetter.Session, e.is.DeadLetter.Session},
		} {
			from, replaces := e.old.Session(ids[0])
			if !replaces {
				from, replaces = e.old.Session(ids[1])
			}
			to, used := e.next.Session(ids[1])
			differs := !sameAddress(from, to) || (undo && !sameLogin(from, to))
			accepted := e.consents() && !undo
			if m := (move{from, to}); used && differs && (replaces || mayBlock) && !accepted && !slices.Contains(all, m) {
				all = append(all, m)
			}
		}
	}
	return all
}

func sameAddress(a, b document.Session) bool {
	return a.URL == b.URL && a.FailoverURLs == b.FailoverURLs && a.TLS == b.TLS
}

func sameLogin(a, b document.Session) bool {
	return a.Credentials == b.Credentials && a.TLS.Certificate == b.TLS.Certificate && a.Protocol == b.Protocol
}

// tryMoves describes the sessions that would replace working ones, and do not work.
func (r *Runner) tryMoves(ctx context.Context, edits []edit, purpose bridge.Purpose) []string {
	depth, advice := clientconn.Address, "; correct its url or tls settings"
	if purpose == bridge.ForUndo {
		depth, advice = clientconn.Login, ", while the present settings work"
	}
	sessions := r.sessionStatuses()
	moves := slices.DeleteFunc(movesOf(edits, purpose), func(m move) bool {
		return sessions[m.from.ID].State == bridge.Connecting // there is nothing to lose
	})
	problems := make([]string, len(moves))
	var work sync.WaitGroup
	for i, m := range moves {
		work.Go(func() {
			if err := r.tryMove(ctx, m, depth); err != nil && ctx.Err() == nil {
				problems[i] = fmt.Sprintf("session %s cannot connect (%.300v)%s", m.to.ID, err, advice)
			}
		})
	}
	work.Wait()
	return slices.DeleteFunc(problems, func(problem string) bool { return problem == "" })
}

// tryMove returns the new session's error, unless the old one fails the same probe. The cause is then an
// outage, or a broker that admits no second client ID.
func (r *Runner) tryMove(ctx context.Context, m move, deepest clientconn.ProbeDepth) error {
	for depth := range deepest + 1 {
		err := r.probePatiently(ctx, m.to, depth)
		if err == nil {
			continue
		}
		if m.from.ID != "" && r.probe(ctx, r.configOf(m.from), depth) != nil {
			return nil
		}
		return err
	}
	return nil
}

// probePatiently repeats a failed probe for reconnectWait.
func (r *Runner) probePatiently(ctx context.Context, s document.Session, depth clientconn.ProbeDepth) error {
	for began := time.Now(); ; {
		err := r.probe(ctx, r.configOf(s), depth)
		if err == nil || clientconn.IsDenied(err) || time.Since(began) >= reconnectWait || !wait.Sleep(ctx, reconnectWait/2) {
			return err
		}
	}
}

// configOf returns the configuration for a session's temporary connections.
func (r *Runner) configOf(s document.Session) session.Config {
	return session.Config{Session: s, Member: r.o.Member, Secrets: r.o.Secrets, Log: r.o.Logger, Now: r.o.Now}
}

func probeSession(ctx context.Context, cfg session.Config, depth clientconn.ProbeDepth) error {
	switch cfg.Session.Kind {
	case document.MQTT:
		return mqtt.Probe(ctx, cfg, depth)
	case document.NATS:
		return nats.Probe(ctx, cfg, depth)
	}
	return webhook.Probe(ctx, cfg)
}

package run

import (
	"context"
	"fmt"
	"net"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/letters"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
)

// checkNeeds tries the files and ports that next would use only after its swap, and that old does
// not use. A start or a revert has no working document to protect, so it runs degraded instead.
func (r *Runner) checkNeeds(ctx context.Context, old, next *document.Document) (errs []error) {
	if old == nil || r.onTrial.Load() {
		return nil
	}
	files, ports := map[string]bool{"": true}, map[string]bool{"": true}
	for _, x := range old.Routes {
		files[x.DeadLetter.File] = true
	}
	for _, s := range old.Sessions {
		ports[portOf(s)] = true
	}
	for _, x := range next.Routes {
		if files[x.DeadLetter.File] {
			continue
		}
		if err := letters.CheckWritable(r.o.Secrets.Path(document.File(x.DeadLetter.File))); err != nil {
			errs = append(errs, fmt.Errorf("route %s: dead_letter: %w", x.ID, err))
		}
	}
	for _, s := range next.Sessions {
		if ports[portOf(s)] {
			continue
		}
		l, err := new(net.ListenConfig).Listen(ctx, localhost.Network(s.Listen), s.Listen)
		if err == nil {
			err = l.Close()
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("session %s: %w; free that address or choose another", s.ID, err))
		}
	}
	return errs
}

func portOf(s document.Session) string {
	_, port, _ := net.SplitHostPort(s.Listen)
	return port
}

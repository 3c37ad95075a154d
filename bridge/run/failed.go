package run

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/guardyn-edge/guardyn/bridge/letters"
)

// storeFailed implements route.Config.Store with the file that also takes the letters of removed routes.
func (r *Runner) storeFailed(l letters.Letter, done func(error)) {
	path := filepath.Join(r.o.StateDir, orphanFile)
	l.Route = strings.TrimSuffix(l.Route, lingerSuffix)
	r.orphans.pending.Add(1)
	r.failed.Add(l, func(err error) {
		defer r.orphans.pending.Add(-1)
		if err != nil {
			done(fmt.Errorf("cannot store it in %s: %w", path, err))
			return
		}
		r.noteStored(l, path)
		done(nil)
	})
}

// noteStored makes health name the file, which the document does not. The report outlasts the change that
// corrects the route, because only then can the letters be sent again.
func (r *Runner) noteStored(l letters.Letter, path string) {
	r.losing.Lock()
	defer r.losing.Unlock()
	r.storedCount++
	detail := fmt.Sprintf("%d messages have failed since the start, and are dead letters in %s; correct the cause, rename the file, and run "+
		"gdn bridge resend (the latest is of route %s: %.300s)", r.storedCount, path, l.Route, l.Reason)
	if r.stored.Note(r.o.Now(), detail) {
		r.o.Logger.Warn("storing failed messages as dead letters", "route", l.Route, "file", path, "reason", l.Reason)
	}
}

// describeLosses returns bridge.Status.Loss.
func (r *Runner) describeLosses() string {
	r.losing.Lock()
	defer r.losing.Unlock()
	lost, stored := r.loss.Detail(r.o.Now()), r.stored.Detail(r.o.Now())
	if stored != "" && !r.hasLetters() { // they have been taken, and a second resend would duplicate them
		stored = ""
	}
	if lost == "" || stored == "" {
		return lost + stored
	}
	return lost + "; " + stored
}

func (r *Runner) hasLetters() bool {
	_, err := os.Stat(filepath.Join(r.o.StateDir, orphanFile))
	return !errors.Is(err, fs.ErrNotExist)
}

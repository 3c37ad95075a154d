package run

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/letters"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	// orphanFile, in Options.StateDir, has the dead letters that have no other destination.
	orphanFile = "removed-routes.jsonl"
	// orphanReason is the reason in such a letter.
	orphanReason = "a change removed its route or subscription"
	// orphanFlush is how long Stop waits for letters to reach the disk.
	orphanFlush = time.Second
)

// orphans stores, as dead letters, the messages that no route takes over after a change.
type orphans struct {
	pending atomic.Int64 // letters that are not on disk yet

	mu     sync.Mutex               // lock it after Runner.mu
	pathOf map[string]string        // the dead-letter file of each route that has stopped, or ""
	files  map[string]*letters.File // by path
	kept   map[string]int           // how many letters of each route are in orphanFile
}

// rememberRoute records where the orphans of a route that is about to stop belong. It reports whether
// there is such a place.
func (r *Runner) rememberRoute(d document.Route) bool {
	o := &r.orphans
	o.mu.Lock()
	defer o.mu.Unlock()
	o.pathOf[d.ID] = ""
	if d.DeadLetter.File != "" {
		o.pathOf[d.ID] = r.o.Secrets.Path(document.File(d.DeadLetter.File))
	}
	return o.pathOf[d.ID] != "" || r.o.StateDir != ""
}

// keepOrphan stores a message of a removed route or subscription, and then settles it. route is empty
// if it is not known. It does not block.
func (r *Runner) keepOrphan(route string, d *session.Delivery) {
	o := &r.orphans
	o.mu.Lock()
	defer o.mu.Unlock()
	path, name := o.pathOf[route], strings.TrimSuffix(route, lingerSuffix)
	owner, repair := "route "+name, "restore the route"
	if name == "" {
		owner, repair = "an earlier subscription", `set "route" in each line to a route that reads its topic,`
	}
	if path == "" && r.o.StateDir == "" {
		r.noteLoss(fmt.Sprintf("lost unconfirmed messages of %s, because %s and it had no dead-letter file", owner, orphanReason))
		d.Drop(orphanReason)
		return
	}
	if path == "" {
		r.keepInStateDir(d, name, owner, repair)
		return
	}
	if o.files[path] == nil {
		o.files[path] = r.openOrphanFile(path)
	}
	o.pending.Add(1)
	o.files[path].Add(letters.Of(d, name, orphanReason, r.o.Now()), func() {
		d.Settle()
		o.pending.Add(-1)
	})
}

// keepInStateDir stores an orphan in orphanFile. Users do not expect that file, so health points to it, and
// a disk that fails drops the message instead of blocking the source's other routes.
func (r *Runner) keepInStateDir(d *session.Delivery, route, owner, repair string) {
	o, path := &r.orphans, filepath.Join(r.o.StateDir, orphanFile)
	o.pending.Add(1)
	r.failed.Add(letters.Of(d, route, orphanReason, r.o.Now()), func(err error) {
		defer o.pending.Add(-1)
		if err != nil {
			r.noteLoss(fmt.Sprintf("lost unconfirmed messages of %s, because %s and they cannot be stored in %s: %v", owner, orphanReason, path, err))
			d.Drop(orphanReason)
			return
		}
		o.mu.Lock()
		o.kept[route]++
		kept := o.kept[route]
		o.mu.Unlock()
		r.noteLoss(fmt.Sprintf("a change left %d unconfirmed messages of %s, which are dead letters in %s; "+
			"to deliver them, %s and run gdn bridge resend", kept, owner, path, repair))
		d.Settle()
	})
}

func (r *Runner) openOrphanFile(path string) *letters.File {
	r.o.Logger.Warn("storing the remaining messages of a removed route or subscription as dead letters", "file", path)
	failed := func(n int, err error) {
		if err != nil {
			r.noteLoss(fmt.Sprintf("the messages of a removed route cannot be stored as dead letters, and block their source: %v", err))
		}
	}
	mended := func(torn durable.Torn) {
		r.o.Logger.Warn("repaired the last line of a dead-letter file", "file", path, "bytes", torn.Size)
	}
	return letters.Open(path, r.o.Backoff, failed, mended)
}

// close waits briefly for pending letters, and closes the files. It returns how many were not written.
func (o *orphans) close(ctx context.Context) int64 {
	limited, cancel := context.WithTimeout(ctx, orphanFlush)
	defer cancel()
	for o.pending.Load() > 0 && wait.Sleep(limited, drainCheck/10) {
	}
	o.mu.Lock()
	files := o.files
	o.files = map[string]*letters.File{}
	o.mu.Unlock()
	for _, f := range files {
		f.Close()
	}
	return o.pending.Swap(0)
}

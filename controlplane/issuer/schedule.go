package issuer

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
)

const (
	scanInterval = 500 * time.Millisecond
	// Limits on concurrent attempts. Timed retries may use half of each.
	maxAttempts          = 64
	maxWorkspaceAttempts = 32
	// maxStarts limits the attempts that start in one scanInterval, because CAs limit request rates.
	maxStarts = 5
	// maxOpenOrders is the number of unfinished orders at which a workspace's new hosts must wait.
	maxOpenOrders = 100
	// requestGrace is how long an attempt may run before a user's request interrupts it.
	requestGrace = 10 * time.Second
	// retention is how long state is stored after a certificate expires.
	retention = 7 * 24 * time.Hour
	// maxPruned limits the hosts deleted in one hourly transaction.
	maxPruned = 1000
)

// term is the state of one period as the issuer. Only run accesses its maps.
type term struct {
	*Issuer
	holder     string
	stop       context.CancelCauseFunc
	workers    sync.WaitGroup
	attempting chan struct{} // signalled by each scan that leaves an attempt in flight
	requests   *idle.Reader

	hosts    map[certstate.Key]*certstate.Host
	running  map[certstate.Key]*flight
	finished chan *certstate.Host
	starts   []time.Time // of the attempts in the last scanInterval
	pruned   time.Time
	watcher
}

// flight is an attempt in flight.
type flight struct {
	workspace string
	started   time.Time
	interrupt context.CancelFunc
}

func newTerm(i *Issuer, holder string, stop context.CancelCauseFunc) *term {
	return &term{
		Issuer: i, holder: holder, stop: stop, finished: make(chan *certstate.Host, maxAttempts),
		attempting: make(chan struct{}, 1), requests: i.cfg.Database.NewReader(),
		hosts: map[certstate.Key]*certstate.Host{}, running: map[certstate.Key]*flight{}, watcher: newWatcher(),
	}
}

func (t *term) run(ctx context.Context) error {
	stored, err := t.cfg.Store.Hosts(ctx, "")
	for _, h := range stored {
		t.hosts[h.Key] = &h
	}
	for err == nil {
		if err = t.scan(ctx); err == nil {
			err = t.wait(ctx)
		}
	}
	return err
}

// wait applies the results of checks until an attempt finishes or the next scan is due.
func (t *term) wait(ctx context.Context) error {
	var changed <-chan struct{}
	due := time.After(scanInterval)
	if len(t.running)+len(t.starts) == 0 { // new work comes from a commit, or is not urgent
		changed, due = t.requests.Due(), idle.After(idle.Beat)
	}
	for ctx.Err() == nil {
		select {
		case <-changed:
			changed, due = nil, time.After(scanInterval)
		case c := <-t.checked:
			if err := t.observe(ctx, c); err != nil {
				return err
			}
		case h := <-t.finished:
			t.hosts[h.Key] = h
			delete(t.running, h.Key)
			return ctx.Err()
		case <-due:
			return ctx.Err()
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// scan starts the attempts and checks that are due.
func (t *term) scan(ctx context.Context) error {
	declared, err := t.declared(ctx)
	if err != nil {
		return err
	}
	now := t.cfg.Now()
	if err := t.shareRejections(ctx, declared, now); err != nil {
		return err
	}
	if err := t.acceptRequests(ctx, now); err != nil {
		return err
	}
	t.starts = slices.DeleteFunc(t.starts, func(at time.Time) bool { return now.Sub(at).Abs() >= scanInterval })
	selected := t.next(declared, now)
	for _, d := range selected[:min(len(selected), maxStarts-len(t.starts))] {
		a := &attempt{term: t, host: *t.hosts[d.Key], challenge: d.Challenge}
		work, interrupt := context.WithCancel(ctx)
		t.running[d.Key], t.starts = &flight{d.Workspace, now, interrupt}, append(t.starts, now)
		t.workers.Go(func() {
			defer interrupt()
			a.run(ctx, work)
			t.finished <- &a.host
		})
	}
	if len(t.running) > 0 {
		select {
		case t.attempting <- struct{}{}:
		default:
		}
	}
	if err := t.startChecks(ctx, declared, now); err != nil {
		return err
	}
	return t.prune(ctx, declared)
}

// host returns the state of d, which is empty at first.
func (t *term) host(d *certstate.Declaration) *certstate.Host {
	h := t.hosts[d.Key]
	if h == nil {
		h = &certstate.Host{Key: d.Key}
		t.hosts[d.Key] = h
	}
	h.Workspace = d.Workspace
	return h
}

// shareRejections charges each host for the failures that its name had in other zones. The CA counts
// by name, so deleting a zone and creating it again must not reset the budget.
func (t *term) shareRejections(ctx context.Context, declared []certstate.Declaration, now time.Time) error {
	byName := map[string][]time.Time{}
	for k, h := range t.hosts {
		if recent := h.RecentRejections(now); len(recent) > 0 && t.running[k] == nil {
			byName[k.Name] = append(byName[k.Name], recent...)
		}
	}
	for i := range declared {
		d := &declared[i]
		if byName[d.Name] == nil || d.Shadowed || t.running[d.Key] != nil || !t.host(d).Inherit(byName[d.Name], now) {
			continue
		}
		h := t.host(d)
		h.UpdatedAt = now
		if _, err := t.cfg.Store.Save(ctx, t.holder, certstate.Change{Host: *h}); err != nil {
			return err
		}
	}
	return nil
}

func (t *term) acceptRequests(ctx context.Context, now time.Time) error {
	if !t.requests.Begin() || len(t.hosts) == 0 {
		return nil
	}
	requested, err := t.cfg.Store.RequestedHosts(ctx)
	if err != nil {
		return err
	}
	for _, h := range requested {
		if f := t.running[h.Key]; f != nil {
			t.requests.Again()
			if now.Sub(f.started) > requestGrace {
				f.interrupt()
			}
			continue
		}
		h.Restart(now)
		if _, err := t.cfg.Store.Save(ctx, t.holder, certstate.Change{Host: h, ClearRequest: true}); err != nil {
			return err
		}
		t.hosts[h.Key] = &h
	}
	return nil
}

// The groups of due hosts, in order of priority.
const (
	renewals = iota
	firstCertificates
	timedRetries // of rejected names without a valid certificate
	renewalQueries
)

// next selects the hosts to work on now. Within each group, the host that has waited longest since
// its last attempt comes first.
func (t *term) next(declared []certstate.Declaration, now time.Time) (selected []certstate.Declaration) {
	for _, h := range t.hosts {
		if !h.PausesAll(t.cfg.Target, now).IsZero() {
			return nil
		}
	}
	busy, open, inFlight := map[string]int{}, map[string]int{}, map[string]bool{}
	for k, f := range t.running {
		busy[f.workspace]++
		inFlight[k.Name] = true
	}
	type candidate struct {
		*certstate.Declaration
		host  *certstate.Host
		group int
	}
	var due []candidate
	for i, d := range declared {
		h := t.host(&declared[i])
		if h.Order.URL != "" {
			open[d.Workspace]++
		}
		target, _ := t.targetOf(d.Key)
		switch order := h.NeedsOrder(target, now); {
		case inFlight[d.Name], d.Shadowed, now.Before(h.NextAttempt(t.cfg.Target, d.Challenge, now)):
		case order && now.Before(h.Issued.NotAfter):
			due = append(due, candidate{&declared[i], h, renewals})
		case order && h.Retry.Rejected > 0 && !h.Retry.Prompted:
			due = append(due, candidate{&declared[i], h, timedRetries})
		case order:
			due = append(due, candidate{&declared[i], h, firstCertificates})
		case !now.Before(h.Issued.CheckAt):
			due = append(due, candidate{&declared[i], h, renewalQueries})
		}
	}
	slices.SortFunc(due, func(a, b candidate) int { return cmp.Or(a.group-b.group, a.host.UpdatedAt.Compare(b.host.UpdatedAt)) })
	for _, c := range due {
		share := 1
		if c.group == timedRetries {
			share = 2
		}
		isNew := (c.group == firstCertificates || c.group == timedRetries) && c.host.Order.URL == ""
		if inFlight[c.Name] || isNew && open[c.Workspace]+busy[c.Workspace] >= maxOpenOrders {
			continue
		}
		if len(t.running)+len(selected) < maxAttempts/share && busy[c.Workspace] < maxWorkspaceAttempts/share {
			selected, inFlight[c.Name] = append(selected, *c.Declaration), true
			busy[c.Workspace]++
		}
	}
	return selected
}

// prune deletes expired state once an hour. A removed host is remembered until its certificate has
// expired, so that publishing it again neither places an order nor resets its back-off.
func (t *term) prune(ctx context.Context, declared []certstate.Declaration) error {
	now := t.cfg.Now()
	if now.Sub(t.pruned) < time.Hour {
		return nil
	}
	t.pruned = now
	wanted := make(map[certstate.Key]bool, len(declared))
	for _, d := range declared {
		wanted[d.Key] = true
	}
	var unused []certstate.Key
	for k, h := range t.hosts {
		_, running := t.running[k]
		if !wanted[k] && !running && min(now.Sub(h.UpdatedAt), now.Sub(h.Issued.NotAfter)) > retention && len(unused) < maxPruned {
			unused = append(unused, k)
			delete(t.hosts, k)
			delete(t.checkedAt, k)
		}
	}
	return t.cfg.Store.Prune(ctx, t.holder, unused, now)
}

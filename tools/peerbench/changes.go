package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// This file measures what a change of configuration costs its author and the visitors. Each edit gives
// the first site another value of revisionHeader.

const (
	revisionHeader = "X-Revision"
	// editPause lets the work that follows one edit end before the next.
	editPause = 200 * time.Millisecond
	// editTimeout is far beyond the slowest peer's reload of 10,000 sites.
	editTimeout = 3 * time.Minute
)

// A changeWorkload is one table of results.
type changeWorkload struct {
	name         string
	sites, edits int
	oneZone      bool // all sites share a zone, instead of having one each
	tls          bool // each site has its own certificate
	fleet        bool // Guardyn runs three nodes on PostgreSQL, and there are no peers
	heap         bool // only Guardyn's live heap is measured
	moves        bool // only Guardyn is measured, and it adds and moves sites instead
	bakes        int  // if set, only Guardyn's requests beside that many bakes are measured
	ownBakes     bool // the bakes are those of the site that gets the requests
}

var changeWorkloads = []changeWorkload{
	{name: "change-10", sites: 10, edits: 20},
	{name: "change", sites: 1000, edits: 20},
	{name: "change-10000", sites: 10_000, edits: 5}, // each one keeps a large process of nginx alive
	{name: "change-tls", sites: 1000, edits: 10, tls: true},
	{name: "change-fleet", sites: 1000, edits: 20, fleet: true},
	{name: "change-heap", sites: 1000, edits: 1000, heap: true},
	{name: "zone-100", sites: 100, edits: 20, oneZone: true},
	{name: "zone", sites: 1000, edits: 20, oneZone: true},
	{name: "zone-10000", sites: 10_000, edits: 5, oneZone: true},
	{name: "moves-100", sites: 100, edits: 5, oneZone: true, moves: true},
	{name: "moves", sites: 1000, edits: 5, oneZone: true, moves: true},
	{name: "bakes", sites: 31, oneZone: true, bakes: 20},
	{name: "own-bakes", sites: 31, oneZone: true, bakes: 5, ownBakes: true},
}

func (w changeWorkload) hasPeers() bool {
	measuresSafeguards := w.moves || w.bakes > 0
	return !w.fleet && !w.heap && !measuresSafeguards
}

// onlyChanges reports whether a filter selects nothing but changeWorkloads.
func onlyChanges(filter []string) bool {
	for _, name := range filter {
		if !slices.ContainsFunc(changeWorkloads, func(w changeWorkload) bool { return w.name == name }) {
			return false
		}
	}
	return len(filter) > 0
}

// A changeRun is one server under one workload. It has its own directory and processes.
type changeRun struct {
	*bench
	changeWorkload
	build  string   // names the build of gdn in the table
	fronts []string // the listen address of each node, or of the peer
}

// An editMethod is one way to make a server serve a revision.
type editMethod struct {
	name    string
	prepare func(revision int) error // is not timed, and may be nil
	publish func(revision int) error
}

// A starter starts a server that serves revision 0.
type starter func(*changeRun) ([]editMethod, error)

// siteName returns the label of a site, and its zone.
func (w changeWorkload) siteName(site int) (label, zone string) {
	if w.oneZone {
		return fmt.Sprintf("site%d", site), "sites.test"
	}
	return "www", fmt.Sprintf("site%d.test", site)
}

func (w changeWorkload) siteHost(site int) string {
	label, zone := w.siteName(site)
	return label + "." + zone
}

func revisionText(revision int) string { return fmt.Sprintf("r%d", revision) }

// measureChanges runs the selected workloads, with one server at a time.
func (b *bench) measureChanges() error {
	origin := newEchoOrigin()
	defer origin.Close()
	for _, w := range changeWorkloads {
		if !selected(b.only, w.name) {
			continue
		}
		w.printHeading()
		for _, start := range b.startersFor(w) {
			own := &bench{options: b.options, dir: filepath.Join(b.dir, w.name), origin: origin.Listener.Addr().String()}
			r := &changeRun{bench: own, changeWorkload: w}
			if err := r.run(start); err != nil {
				return fmt.Errorf("%s: %w", w.name, err)
			}
		}
		fmt.Println()
	}
	return nil
}

func (w changeWorkload) printHeading() {
	title := fmt.Sprintf("%s: %d sites, %d edits", w.name, w.sites, w.edits)
	switch {
	case w.bakes > 0:
		fmt.Printf("%s: %d sites, %d bakes\n", w.name, w.sites, w.bakes)
	case w.heap:
		fmt.Println(title)
	case w.moves:
		fmt.Printf("%-38s %8s %8s\n", title, "wait ms", "CPU ms")
	default:
		fmt.Printf("%-38s %8s %11s %10s %9s %7s %14s %15s\n", title,
			"wait ms", "MiB before", "MiB after", "requests", "failed", "reconnections", "WebSockets cut")
	}
}

func (b *bench) startersFor(w changeWorkload) []starter {
	all := []starter{guardynStarter("gdn", b.options.gdn)}
	if b.oldBuild != nil {
		return append(all, guardynStarter("old gdn", b.oldBuild.options.gdn))
	}
	for _, p := range reloadingPeers {
		if !w.hasPeers() || !selected(b.peers, p.program) {
			continue
		}
		path, err := b.find(p.program)
		if err != nil {
			fmt.Printf("  %s: %s is %v\n", p.name, p.program, err)
			continue
		}
		all = append(all, p.starter(path))
	}
	return all
}

func (r *changeRun) run(start starter) error {
	if err := os.Mkdir(r.dir, 0o700); err != nil {
		return err
	}
	defer os.RemoveAll(r.dir)
	defer r.stop()
	methods, err := start(r)
	if err != nil {
		return err
	}
	if err := r.awaitRevision(0); err != nil {
		return err
	}
	switch {
	case r.heap:
		return r.measureHeap(methods[0])
	case r.moves:
		return r.measureMoves()
	case r.bakes > 0:
		return r.measureBakes()
	}
	for i, m := range methods {
		if err := r.measureEdits(m, 1+i*r.edits); err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	return r.profileEdits(methods[0], 1+len(methods)*r.edits)
}

// measureEdits publishes the revisions from first on under traffic, and prints a line of the table.
func (r *changeRun) measureEdits(m editMethod, first int) error {
	v := r.startVisitors()
	defer v.leave()
	time.Sleep(time.Second)
	before, err := r.proportionalMiB()
	if err != nil {
		return err
	}
	var waits []time.Duration
	for i := range r.edits {
		if err := v.openSocket(); err != nil {
			return err
		}
		took, err := r.edit(m, first+i, editPause)
		if err != nil {
			return err
		}
		waits = append(waits, took)
	}
	time.Sleep(editPause)
	after, err := r.proportionalMiB()
	if err != nil {
		return err
	}
	fmt.Printf("  %-36s %8d %11.0f %10.0f %9d %7d %14d %15d\n", m.name, median(waits).Milliseconds(), before, after,
		v.requests.Load(), v.failed.Load(), v.reconnections.Load(), v.cutSockets())
	return nil
}

// edit returns the time until the command has ended and every node serves the revision.
func (r *changeRun) edit(m editMethod, revision int, pause time.Duration) (time.Duration, error) {
	if m.prepare != nil {
		if err := m.prepare(revision); err != nil {
			return 0, err
		}
	}
	time.Sleep(pause)
	began := time.Now()
	if err := m.publish(revision); err != nil {
		return 0, err
	}
	err := r.awaitRevision(revision)
	return time.Since(began), err
}

// awaitRevision requests the edited site over new connections until it has the revision.
func (r *changeRun) awaitRevision(revision int) error {
	began := time.Now()
	for _, addr := range r.fronts {
		for {
			resp, _, err := fetch(r.scheme(), server{addr: addr, host: r.siteHost(0)})
			if err == nil && resp.Header.Get(revisionHeader) == revisionText(revision) {
				break
			}
			if p := r.processes[0]; p.Exited() || time.Since(began) > editTimeout {
				return fmt.Errorf("%s does not serve revision %d (last error: %v):\n%s", p.Name, revision, err, p.Output)
			}
			// Polls take CPU time from the reload, so they are only frequent enough for an error of about 2%.
			time.Sleep(time.Millisecond + time.Since(began)/50)
		}
	}
	return nil
}

func (r *changeRun) scheme() string {
	if r.tls {
		return "https"
	}
	return "http"
}

// proportionalMiB returns the memory of the server's processes. A page that they share counts once.
func (r *changeRun) proportionalMiB() (float64, error) {
	var kib float64
	for _, p := range r.processes {
		members, err := p.members()
		if err != nil {
			return 0, err
		}
		for dir := range members {
			_ = addFields(&kib, dir+"/smaps_rollup", "\nPss:") // an old worker may have just ended
		}
	}
	return kib / 1024, nil
}

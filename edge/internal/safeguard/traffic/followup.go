package traffic

import (
	"cmp"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/learned"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
)

// A node follows every change of a zone's HTTP configuration, however it was published, and reports
// the requests that used to succeed and now fail. Unlike a Watch, this keeps no earlier view and does
// not work out whether the change is to blame, so its results only warn.

const (
	// followTime is how long a change is followed. Requests that have not succeeded since then, such
	// as those of absent editors, are followed for up to longestFollow.
	followTime    = 30 * time.Minute
	longestFollow = 24 * time.Hour
	// Limits on the hosts and path groups that are followed.
	maxZoneFollowed = 128
	maxFollowed     = 50_000
	maxUnseen       = 32 // further groups of a zone, which had no samples
	maxServed       = 64 // each of the two generations of followUp.served
)

// followUp holds the hosts and path groups of a zone that used to succeed.
type followUp struct {
	zone    zone.ID
	name    string // of the zone
	change  swap
	recent  []swap // change and the ones before it
	rules   newRules
	pages   []uint32 // the sorted hashes of the pages that have succeeded
	public  []uint32 // the same for those that have succeeded without credentials
	refused []uint32 // the same for those that have failed with a 4xx
	// patterns stands for the writes whose paths differ between clients.
	patterns knownRequests
	// blind is set if the node has seen no success itself, as after a restart. It then does not know
	// every page that works.
	blind   bool
	size    int64        // the number of streaks at the start
	failing atomic.Int32 // the streaks that have failures

	mu      sync.Mutex
	streaks map[streakKey]*streak
	unseen  int // the streaks of groups that had no samples
	// served holds the hashes of pages that have succeeded since the change, if the node is blind.
	served recent[uint32, struct{}]
}

// streakKey names a path group of a host, or the whole host if group is empty. host is empty for the
// hosts that only a wildcard covers.
type streakKey struct{ host, group string }

// swap is a change as the node has seen it.
type swap struct {
	problem.Swap
	at     time.Time
	sites  map[string]bool // see Change.editedSites
	narrow *symptoms       // nil if it can cause any failure
	tested bool            // it has served such requests, and is followed only because later changes were narrow
}

func swapBetween(before, after *edge.View) problem.Swap {
	return problem.Swap{Epoch: after.Epoch(), From: before.Generation(), To: after.Generation()}
}

// spares reports whether the change has left a host's site as it was.
func (s swap) spares(host string) bool {
	edited, isSite := s.sites[host]
	return isSite && !edited
}

// ending is a finished request.
type ending struct {
	subject
	address netip.Addr // of the client, in full
	symptom settings.Symptom
	status  int
	loops   bool
	cause   string // the rule or setting that turned the request away, if any
	byRule  bool   // a rule has blocked or limited the request
	// telling is set for a failure that counts even if no such request has been seen before.
	telling bool
	// decisive is set for a failure that needs no others to raise an alarm.
	decisive bool
	// plausible is set if the request is that of a visitor, as opposed to a scanner.
	plausible bool
	signedIn  bool
	at        time.Time
}

// follow starts to follow a zone if c can affect its responses. Call it before the zone's counts are
// reset.
func (r *Recorder) follow(c Change, before, after *edge.View) {
	if c.Before == nil || c.After == nil || c.replacesZone() {
		return
	}
	if r.followed.Load() >= maxFollowed || !(Change{Before: c.Before}).servesHTTP() || !c.reach().http {
		return
	}
	s := r.state(c.Before)
	samples, _ := r.Samples(c.Before)
	f := &followUp{zone: c.After.Config.ID, name: c.Name(), streaks: map[streakKey]*streak{}}
	f.change = swap{Swap: swapBetween(before, after), at: r.now(), sites: c.editedSites(), narrow: c.symptoms()}
	f.recent = []swap{f.change}
	earlier := s.followUp.Load()
	f.learn(c, samples, s.entries(), s.history.all())
	if earlier != nil {
		f.rules = earlier.rules
		f.inherit(earlier)
		r.followed.Add(-earlier.size)
	}
	f.rules = f.rules.after(c.Before.Config, c.After.Config, f.change.at)
	f.size = max(int64(len(f.streaks)), 1)
	r.followed.Add(f.size)
	s.followUp.Store(f)
}

func (s *subject) pageHash() uint32 {
	_, page := s.hashes()
	return uint32(page)
}

// judge reports whether a request has failed, and whether it counts at all. A 4xx for a page that is
// not known to work does not, because scanners cause those all the time.
func (f *followUp) judge(e *ending) (failed, counts bool) {
	switch {
	case e.loops, e.telling, e.status >= StatusAbandoned:
		return true, true
	case e.isChallenge():
		_, worked := slices.BinarySearch(f.public, e.pageHash())
		return true, worked
	case e.status >= http.StatusBadRequest:
		return true, f.hasWorked(e)
	}
	return false, true
}

// hasWorked reports whether the page of e has succeeded before the change.
func (f *followUp) hasWorked(e *ending) bool {
	_, worked := slices.BinarySearch(f.pages, e.pageHash())
	return worked || (e.signedIn && f.patterns.has(&e.subject, nil))
}

// isChallenge reports whether the client was asked to sign in. Many clients wait for that.
func (e *ending) isChallenge() bool { return e.status == http.StatusUnauthorized && !e.signedIn }

// wasRefused reports whether the page of e is known to have failed before the change.
func (f *followUp) wasRefused(e *ending) bool {
	_, refused := slices.BinarySearch(f.refused, e.pageHash())
	return refused
}

// learn derives the baselines from the samples and counts from before the change.
func (f *followUp) learn(c Change, samples []Sample, entries []learned.Entry, history []*hostCounts) {
	var endings []ending
	f.blind = isBlind(samples, history)
	f.patterns = knownRequestsOf(entries).patterns()
	for _, e := range entries {
		if e.Outcome() == learned.Missing {
			f.refused = append(f.refused, (&subject{host: e.Name, method: e.Method, path: e.Path}).pageHash())
		}
	}
	for _, sample := range samples {
		// The refusals of old rules will not be counted either.
		refusedByRule := sample.Local && (sample.Status == http.StatusForbidden || sample.Status == http.StatusTooManyRequests)
		if sample.Status == 0 || refusedByRule {
			continue
		}
		r, _ := unpackRequest(sample.data)
		e := ending{subject: subject{host: r.Host, method: r.Method, path: r.Path}, status: sample.Status, signedIn: SignedIn(&sample), at: sample.At}
		if e.worked() && !e.signedIn && ProbePath(r.Path) && looksLikeFallback(new(sample.Request()), sample.Response().Header) {
			continue
		}
		if e.worked() && !e.signedIn {
			f.public = append(f.public, e.pageHash())
		}
		if e.worked() {
			f.pages = append(f.pages, e.pageHash())
		} else if e.status/100 == 4 {
			f.refused = append(f.refused, e.pageHash())
		}
		// The list has one entry for a refusal, however rare that is.
		if sample.Learned == nil || e.status < http.StatusBadRequest {
			endings = append(endings, e)
		}
	}
	f.pages, f.public, f.refused = sortedSet(f.pages), sortedSet(f.public), sortedSet(f.refused)

	all := map[streakKey]*streak{}
	get := func(key streakKey) *streak {
		if all[key] == nil {
			all[key] = &streak{changes: []swap{f.change}}
		}
		return all[key]
	}
	for i := range endings {
		e := &endings[i]
		failed, counts := f.judge(e)
		if !counts {
			continue
		}
		host := ""
		if configures(c.Before, e.host) {
			host = strings.Clone(e.host)
		}
		get(streakKey{host, ""}).learn(e, failed)
		get(streakKey{host, e.group()}).learn(e, failed)
	}
	// The counts cover every request, so they show rare failures that the samples miss. They are all
	// that is known of a zone without samples.
	usual := map[string]float64{}
	for _, h := range history {
		counts := h.read()
		rate := verdict.Proportion{Failed: counts.ServerErrors + counts.Abandoned + counts.Loops, Total: counts.Requests}
		usual[h.name] = rate.Rate()
		if s := get(streakKey{h.name, ""}); s.before.Total == 0 {
			s.before = rate
		}
	}

	// Whole hosts go first, and then the rarest groups, whose failures would not stand out in their host.
	keys := slices.SortedFunc(maps.Keys(all), func(a, b streakKey) int {
		return cmp.Or(cmp.Compare(min(len(a.group), 1), min(len(b.group), 1)), cmp.Compare(all[a].before.Total, all[b].before.Total),
			cmp.Compare(a.host, b.host), cmp.Compare(a.group, b.group))
	})
	for _, key := range keys {
		s := all[key]
		usedToSucceed := s.before.Rate() < 0.5 && (key.group == "" || !s.worked.IsZero())
		if usedToSucceed && s.before.Total > 0 && len(f.streaks) < maxZoneFollowed {
			s.test = verdict.NewCUSUM(max(s.before.Rate(), usual[key.host]))
			f.streaks[key] = s
		}
	}
}

// isBlind reports whether the node has seen no success of a zone since it started.
func isBlind(samples []Sample, history []*hostCounts) bool {
	sampled := false
	for _, s := range samples {
		if s.Learned != nil && s.Learned.Restored {
			continue
		}
		sampled = true
		if s.Status < http.StatusBadRequest {
			return false
		}
	}
	// Without samples, the counts are the baseline.
	return sampled || len(history) == 0
}

func sortedSet(hashes []uint32) []uint32 {
	slices.Sort(hashes)
	return slices.Clone(slices.Compact(hashes))
}

// worked reports whether the request shows that its page exists. A redirect does so only for a write.
func (e *ending) worked() bool {
	c := classOf(e.status, false)
	return c == succeeded || (c == redirected && !e.reads())
}

// inherit takes over what is still open from the follow-up of an earlier change.
func (f *followUp) inherit(earlier *followUp) {
	earlier.mu.Lock()
	defer earlier.mu.Unlock()
	f.recent = append(f.recent, earlier.recent[:min(len(earlier.recent), problem.MaxSwaps-1)]...)
	for key, old := range earlier.streaks {
		s := f.streaks[key]
		beginsToFail := old.now.Failed > 0 && old.alarmedAt.IsZero()
		if beginsToFail && f.change.narrow != nil && (s != nil || len(f.streaks) < 2*maxZoneFollowed) {
			// These failures have raised no alarm yet, and never would if they became the baseline.
			s = new(*old)
			s.changes, s.tested = []swap{f.change}, false
			f.streaks[key] = s
			f.failing.Add(1)
		}
		switch {
		case !old.alarmedAt.IsZero():
			// The samples now show these failures, so a new baseline would make them look usual.
			if s == nil && len(f.streaks) >= 2*maxZoneFollowed {
				continue
			}
			carried := *old
			carried.mayBeFixed, carried.tested = true, false
			f.streaks[key] = &carried
			f.failing.Add(1)
		case s != nil:
			for _, c := range old.changes {
				untested := !old.tested && !old.worked.After(c.at) && f.change.at.Sub(c.at) < longestFollow
				// Neither a change of another site nor a narrow one takes the place of this one.
				elsewhere := f.change.spares(key.host)
				isStillFollowed := (elsewhere || f.change.narrow != nil) && f.change.at.Sub(c.at) < followTime
				if (untested || isStillFollowed) && !c.spares(key.host) && s.hasRoomFor(c) {
					c.tested = c.tested || (!untested && !elsewhere)
					s.changes = append(s.changes, c)
				}
			}
		}
	}
	if f.failing.Load() > 0 {
		// Pages that fail now may have left the samples. Each change can at most double the list.
		f.pages = sortedSet(slices.Concat(f.pages, earlier.pages[:min(len(earlier.pages), 2*maxZoneSamples)]))
		f.public = sortedSet(slices.Concat(f.public, earlier.public[:min(len(earlier.public), 2*maxZoneSamples)]))
	}
}

// count adds a request for a host, and reports whether that has raised an alarm.
func (f *followUp) count(host string, e *ending) (alarmed bool) {
	failed, counts := f.judge(e)
	isLearning := f.blind && e.at.Sub(f.change.at) < followTime
	if isLearning && f.losesServedPage(e) {
		counts = true
	}
	// Without a baseline, a group counts as failing if none of its requests has succeeded.
	exploring := isLearning && e.plausible
	// So does one in which no client gets past a challenge any more.
	unanswered := e.isChallenge() && f.hasWorked(e)
	if !counts && !unanswered && (!exploring || f.wasRefused(e)) {
		return false
	}
	group := e.group()
	f.mu.Lock()
	defer f.mu.Unlock()
	if key := (streakKey{host, group}); (e.telling || exploring) && f.streaks[key] == nil && f.unseen < maxUnseen {
		f.streaks[key] = &streak{changes: slices.Clone(f.recent), test: verdict.NewCUSUM(0)}
		f.unseen++
	}
	for _, key := range [...]streakKey{{host, group}, {host, ""}} {
		s := f.streaks[key]
		if s == nil || (!counts && (key.group == "" || s.tested)) {
			continue
		}
		wasFailing, wasAlarmed := s.now.Failed > 0, !s.alarmedAt.IsZero()
		if failed {
			s.tentative = !counts && (s.tentative || !wasFailing)
			s.fail(e, group)
		} else {
			s.succeed(e)
		}
		f.noteFailing(wasFailing, s)
		alarmed = alarmed || (!wasAlarmed && !s.alarmedAt.IsZero())
	}
	return alarmed
}

// losesServedPage remembers the pages that work, and reports whether e finds one of them missing.
func (f *followUp) losesServedPage(e *ending) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if e.worked() {
		f.served.setWithin(e.pageHash(), struct{}{}, maxServed)
		return false
	}
	_, served := f.served.get(e.pageHash())
	return served && classOf(e.status, false) == notFound
}

// noteFailing updates f.failing after a change of s.
func (f *followUp) noteFailing(wasFailing bool, s *streak) {
	switch isFailing := s.now.Failed > 0; {
	case isFailing && !wasFailing:
		f.failing.Add(1)
	case wasFailing && !isFailing:
		f.failing.Add(-1)
	}
}

// regressions returns the failures that are due to be reported. A whole host is left out if one of
// its groups is listed.
func (f *followUp) regressions(now time.Time) (all []problem.Regression) {
	f.mu.Lock()
	defer f.mu.Unlock()
	hasGroup := map[string]bool{}
	for key, s := range f.streaks {
		wasFailing := s.now.Failed > 0
		s.expire(now)
		f.noteFailing(wasFailing, s)
		if r, due := s.regression(key.host, now); due {
			r.Host, r.WholeHost = cmp.Or(key.host, "*."+f.name), key.group == ""
			hasGroup[r.Host] = hasGroup[r.Host] || !r.WholeHost
			all = append(all, r)
		}
	}
	return slices.DeleteFunc(all, func(r problem.Regression) bool { return r.WholeHost && hasGroup[r.Host] })
}

// CollectRegressions adds to a report the requests that used to succeed, and fail since a change.
func CollectRegressions(r *Recorder, report *problem.Report) {
	r.following.Range(func(id, state any) bool {
		f := state.(*zoneState).followUp.Load()
		if f == nil {
			r.following.Delete(id)
			return true
		}
		for _, found := range f.regressions(r.now()) {
			report.AddRegression(string(f.zone), found)
		}
		return true
	})
}

// expireFollowUps ends the follow-ups of old changes.
func (r *Recorder) expireFollowUps(states []*zoneState) {
	var followed int64
	lifetime := longestFollow
	if r.followed.Load() > maxFollowed/2 { // leave room for new changes
		lifetime = followTime
	}
	for _, s := range states {
		f := s.followUp.Load()
		switch {
		case f == nil:
		case r.now().Sub(f.change.at) > longestFollow, r.now().Sub(f.change.at) > lifetime && f.failing.Load() == 0:
			s.followUp.CompareAndSwap(f, nil)
		default:
			followed += f.size
		}
	}
	r.followed.Store(followed)
}

package compare

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// listedURLs limits the URLs that one run of a whole list requests, without their assets.
const listedURLs = 40

// listed is an entry of a list that is being run.
type listed struct {
	evidence.ListEntry
	run    func(context.Context) runner.Result // nil if the entry is not run
	remote bool                                // as in checkCase
	assets []runner.Asset                      // of its page, once it has run
	opened bool                                // a change has opened its URL
}

// listing is a run of a zone's whole list against one version.
type listing struct {
	*runner.Runner
	zone    *edge.Zone
	entries []*listed
}

// List returns the list of a zone with the results of running it against view. It requests at most
// budget URLs, and their assets. Learned URLs are not requested, and show what their last client got.
func (b *Backends) List(ctx context.Context, view *edge.View, recorder *traffic.Recorder, request evidence.ListRequest, budget int) []evidence.ListEntry {
	z := view.ZoneFor(request.Zone)
	if z == nil || z.Config.Name.String() != request.Zone {
		return nil
	}
	l := &listing{Runner: runner.InProcess(b.Node, recorder, view, nil), zone: z}
	if request.URL != "" {
		l.addRequested(ctx, request.URL, recorder)
	} else {
		l.addAll(ctx, recorder, request.Host)
	}
	l.entries = slices.DeleteFunc(l.entries, func(e *listed) bool { return request.Host != "" && e.Host != request.Host })
	l.entries = l.entries[:min(len(l.entries), evidence.MaxListEntries-runner.MaxAssets)]
	b.ration(l, min(budget, listedURLs))
	l.runAll(ctx, l.entries)
	assets := l.assets()
	l.runAll(ctx, assets)

	firstLearned := slices.IndexFunc(l.entries, func(e *listed) bool { return e.Source == evidence.SourceLearned })
	if firstLearned < 0 {
		firstLearned = len(l.entries)
	}
	var all []evidence.ListEntry
	for _, e := range slices.Insert(l.entries, firstLearned, assets...) {
		if !l.isSuperseded(e) {
			all = append(all, e.ListEntry)
		}
	}
	return all
}

// isSuperseded reports whether e has no result, while another entry for its URL has one. A URL that
// serves some clients and refuses others is learned twice.
func (l *listing) isSuperseded(e *listed) bool {
	if e.Source != evidence.SourceLearned || e.Result != evidence.ListNotRun || e.opened {
		return false
	}
	return slices.ContainsFunc(l.entries, func(other *listed) bool { return other.Subject == e.Subject && other.Result != evidence.ListNotRun })
}

// ration leaves out the requests beyond the budget and the zone's rate limit.
func (b *Backends) ration(l *listing, budget int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	r, taken := b.recentOf(l.zone), 0
	for _, e := range l.entries {
		switch {
		case e.run == nil || !e.remote:
		case l.zone.Config.Settings.NoCompare:
			e.run, e.Detail = nil, string(gapOptedOut)
		case taken == budget || !r.listed.take(now, taken):
			e.run, e.Detail = nil, string(gapLimit)
		default:
			taken++
		}
	}
}

func (l *listing) runAll(ctx context.Context, entries []*listed) {
	var running errgroup.Group
	running.SetLimit(concurrencyIn(l.zone))
	for _, e := range entries {
		e.Result = cmp.Or(e.Result, evidence.ListNotRun)
		if e.run == nil {
			continue
		}
		running.Go(func() error {
			switch result := e.run(ctx); {
			case result.Failure != nil && ctx.Err() != nil:
				e.Detail = string(gapTime)
			case result.Failure != nil:
				e.Result, e.Detail = evidence.ListFailed, result.Failure.Error()
			case result.NotRun != "":
				e.Detail = result.NotRun
			default:
				e.Result = evidence.ListPassed
			}
			return nil
		})
	}
	_ = running.Wait() // no task returns an error
}

func (l *listing) addAll(ctx context.Context, recorder *traffic.Recorder, onlyHost string) {
	for _, d := range l.DeclaredIn(l.View, l.zone) {
		e := &listed{ListEntry: evidence.ListEntry{Source: evidence.SourceDeclared, Name: d.Label, Host: d.Host().String(), Subject: d.String()}}
		e.run = func(ctx context.Context) runner.Result { return l.Run(ctx, &d) }
		e.remote = d.Request != nil && replay.ContactsServer(l.View, d.Request)
		l.entries = append(l.entries, e)
	}
	for _, host := range hostsOf(l.View, l.zone) {
		if !strings.HasPrefix(host, "*.") {
			l.addPage(evidence.SourceFrontPage, frontPageOf(l.View, host))
		}
	}
	l.addGuards(ctx, recorder, onlyHost)
	entries := traffic.Learned(recorder, l.zone)
	// Only one entry of a URL is listed, so prefer one that can be declared as a check.
	slices.SortStableFunc(entries, func(a, b learned.Entry) int { return trueFirst(!a.SignedIn, !b.SignedIn) })
	for i := range entries {
		if e := &entries[i]; e.Type != 0 {
			l.addName(e)
		} else if e.Outcome() != learned.Missing {
			l.addLearned(e)
		}
	}
}

func (l *listing) addRequested(ctx context.Context, address string, recorder *traffic.Recorder) {
	r, err := l.RequestFor(address)
	if err == nil && l.View.Host(r.Host) == l.zone {
		r.Peer, r.Header = anonymousClient, probeOf(r.Host).Header
		l.addPage(evidence.SourceRequested, r)
		l.addOrigins(r, recorder)
		l.addGuards(ctx, recorder, r.Host)
	}
}

// addOrigins requests r from each origin that can get it, if there are several. The entries have a Name.
func (l *listing) addOrigins(r traffic.Request, recorder *traffic.Recorder) {
	arrival := replay.Arrive(l.View, &r)
	if arrival == nil {
		return
	}
	origins := replay.PrimaryOrigins(arrival.Forwarding)
	if len(origins) < 2 {
		return
	}
	for _, o := range origins {
		pinned := runner.InProcess(l.Node, recorder, l.View, o)
		subject := fmt.Sprintf("%s %s from origin %s", r.Method, addressOf(&r), o.Address)
		l.entries = append(l.entries, &listed{
			ListEntry: evidence.ListEntry{Source: evidence.SourceRequested, Name: o.Name, Host: r.Host, Subject: subject},
			remote:    true,
			run: func(ctx context.Context) runner.Result {
				response := pinned.Fetch(ctx, r)
				if exposure.Denies(response.Status) {
					return runner.Result{NotRun: "the origin refuses anonymous clients"}
				}
				return response.Works()
			},
		})
	}
}

func addressOf(r *traffic.Request) string { return runner.Scheme(r) + "://" + r.Host + r.Target() }

// addPage adds a URL that is not known to be public. It passes if it is closed, and a front page also
// if it does not exist, as for an API.
func (l *listing) addPage(source evidence.ListSource, r traffic.Request) {
	e := &listed{ListEntry: evidence.ListEntry{Source: source, Host: r.Host, Subject: r.Method + " " + addressOf(&r), Check: addressOf(&r)}}
	e.remote = replay.ContactsServer(l.View, &r) || replay.Arrive(l.View, &r) != nil
	e.run = func(ctx context.Context) runner.Result {
		response := l.Fetch(ctx, r)
		e.assets = l.Assets(response)
		if first := response.FirstStatus; first/100 == 3 {
			e.Check = fmt.Sprint(addressOf(&r), " ", first) // a declared check follows no redirect
		}
		switch {
		case exposure.Denies(response.Status):
			e.Closed, e.Check = true, fmt.Sprint(addressOf(&r), " ", response.FirstStatus)
			return runner.Result{}
		case source == evidence.SourceFrontPage && replay.Missing(response.Status):
			return runner.Result{NotRun: "the site has no front page"}
		}
		return response.Works()
	}
	l.entries = append(l.entries, e)
}

func (l *listing) addLearned(entry *learned.Entry) {
	r, closed := anonymousRequest(entry), entry.Outcome() == learned.Closed
	subject := entry.Method + " " + addressOf(&r)
	isListed := slices.ContainsFunc(l.entries, func(other *listed) bool { return other.Subject == subject && other.Closed == closed })
	if isListed || (closed && entry.SignedIn) {
		return
	}
	e := evidence.ListEntry{Source: evidence.SourceLearned, Host: r.Host, Subject: subject, Closed: closed, LastSeen: entry.Seen}
	e.Result, e.Detail = lastResult(entry)
	// A declared check is an anonymous read, which nodes send again and again.
	isDeclarable := entry.Repeatable() && entry.Reads() && !entry.SignedIn
	if isDeclarable && (closed || !replay.RefusesStrangers(l.View, &r)) {
		e.Check = addressOf(&r)
		if entry.Status/100 != 2 && entry.Status != http.StatusNotModified {
			e.Check = fmt.Sprint(e.Check, " ", entry.Status)
		}
	}
	l.entries = append(l.entries, &listed{ListEntry: e, opened: entry.Opened()})
}

// lastResult evaluates the status that the last sampled client of an entry got.
func lastResult(e *learned.Entry) (_ evidence.ListResult, detail string) {
	status, closed := cmp.Or(e.Last, e.Status), e.Outcome() == learned.Closed
	detail = fmt.Sprint("its last client got ", status)
	switch {
	case e.Pattern:
		return evidence.ListNotRun, "it stands for private URLs, and is only replayed"
	case e.Opened():
		// The control plane makes this a failure, unless the change had consent.
		return evidence.ListNotRun, "is " + servedToAnyone + " since a change"
	case closed != exposure.Denies(status):
		// A URL can admit some addresses and refuse others, so this shows no fault.
		return evidence.ListNotRun, detail
	case closed, status < http.StatusBadRequest:
		return evidence.ListPassed, detail
	case replay.Missing(status) && hasHashedName(e.Path):
		return evidence.ListNotRun, "the file belonged to an earlier release"
	}
	return evidence.ListFailed, detail
}

func (l *listing) addName(entry *learned.Entry) {
	name, err := zone.ParseName(entry.Name)
	check := zone.Check{Name: name, Type: zone.RRType(entry.Type)}
	// Resolvers also ask for types that a name has never had.
	if err != nil || l.Answers(context.Background(), check).Failure != nil {
		return
	}
	l.entries = append(l.entries, &listed{
		ListEntry: evidence.ListEntry{Source: evidence.SourceLearned, Host: entry.Name, Subject: check.String(), Check: check.String(), LastSeen: entry.Seen},
		run:       func(ctx context.Context) runner.Result { return l.Answers(ctx, check) },
	})
}

// assets returns the entries for the scripts and styles of the pages that have run.
func (l *listing) assets() (all []*listed) {
	known := map[string]bool{}
	for _, page := range l.entries {
		for _, a := range page.assets {
			if known[a.Key()] || len(all) == runner.MaxAssets {
				continue
			}
			known[a.Key()] = true
			_, address, _ := strings.Cut(page.Subject, " ")
			all = append(all, &listed{
				ListEntry: evidence.ListEntry{Source: evidence.SourceAsset, Host: page.Host, Subject: a.String(), Page: address},
				run:       func(ctx context.Context) runner.Result { return l.Load(ctx, &a) },
			})
		}
	}
	return all
}

// frontPageOf returns a request for "/", over HTTPS if the host has a certificate.
func frontPageOf(v *edge.View, host string) traffic.Request {
	r := probeOf(host)
	if certificate, _ := v.Certificate(host); certificate != nil {
		r.SNI, r.TLSVersion = host, tls.VersionTLS13
	}
	return r
}

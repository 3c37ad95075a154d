package compare

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/shape"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// This file tests closed URLs without the old backend, because overload is a common reason to replace
// one. If strangers got 401 for /admin, and the old backend now responds too slowly, the stored
// 401 is used as its response.
//
// These tests are outside the limit on compared URLs, because no trial can find an opened page. A
// zone's list has at most 192 refusals.

const servedToAnyone = "served to anyone"

// testClosed requests the closed URLs from the new backend alone, during the comparison, which
// can spend all of its time waiting for the old backend.
func (p *plan) testClosed(ctx context.Context) {
	timeout := 2 * newTimeout // for a URL and the front page
	if p.patient {
		timeout = finishTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var running errgroup.Group
	running.SetLimit(concurrencyIn(p.change.After))
	usedFirst := func(a, b *urlCase) int { return trueFirst(a.used, b.used) }
	for _, c := range slices.SortedStableFunc(slices.Values(p.cases), usedFirst) {
		if p.urls == 0 || !c.isClosed() {
			continue
		}
		running.Go(func() error {
			now := p.fetch(ctx, p.After, c, c.origin)
			c.closedTested, c.closedGap = true, gapOfClosed(now)
			c.opens = p.servesAnyone(ctx, c, now)
			return nil
		})
	}
	_ = running.Wait() // no task returns an error
	// Nothing else asks the old backend about these, and the stored refusal may be out of date.
	for _, c := range p.cases[p.urls:] {
		if c.opens {
			running.Go(func() error {
				c.gap = cmp.Or(p.askOld(ctx, c), gapLimit)
				return nil
			})
		}
	}
	_ = running.Wait()
}

// isClosed reports whether the stored refusal of c can stand for the old backend's response. If anonymous
// visitors also get the page, it may be out of date.
func (c *urlCase) isClosed() bool { return c.storedStatus != 0 && !c.public && !c.group.moved }

// gapOfClosed returns why a response of the new backend does not show whether it refuses the URL, or "".
func gapOfClosed(now *fetched) gap {
	switch {
	case now.Hung:
		return gapTime
	case now.Unknown:
		return gapUnsteady
	case now.Failed():
		return gapNoOrigin
	}
	return ""
}

// servesAnyone reports whether now is a page for c, other than the new backend's fallback page.
func (p *plan) servesAnyone(ctx context.Context, c *urlCase, now *fetched) bool {
	if !p.isNewlyServed(c, now) {
		return false
	}
	if c.request.Path == "/" {
		return true
	}
	front := p.fetch(ctx, p.After, &urlCase{request: frontPageOf(p.After, c.request.Host)}, c.origin)
	return !samePage([]*fetched{now}, []*fetched{front})
}

// isNewlyServed reports whether now is the page of a refused URL, and serving it is not a repair.
func (p *plan) isNewlyServed(c *urlCase, now *fetched) bool {
	return now.Status/100 == 2 && !now.redirectedFrom(c) && !p.wasOpened(&c.request)
}

func samePage(a, b []*fetched) bool {
	first, second := shapes(a), shapes(b)
	return first.Textual() && second.Textual() && len(shape.Distinction(first, second, func(string) bool { return true })) == 0
}

// addOpened adds an effect for each closed URL that opens, and whose comparison has no result.
func (p *plan) addOpened(all findings) {
	for _, c := range p.cases {
		oldServes := slices.ContainsFunc(c.old, func(f *fetched) bool { return f.FirstStatus/100 == 2 })
		if c.opens && c.gap != "" && !oldServes {
			all.add(p.exposureOf(c.group.groupKey, &c.request, strconv.Itoa(c.storedStatus)))
		}
	}
}

// addUntested adds an effect for each host with a closed URL that signed-in clients use, and whose test
// has no result. Other closed URLs only get a warning, because scanners supply hundreds of them.
func (p *plan) addUntested(all findings) {
	if p.patient { // the change is being served, and the first comparison has asked for consent
		return
	}
	for _, c := range p.cases {
		// A node without a share of the URLs sends no test, and leaves that to the others.
		testFailed := c.closedTested && c.closedGap != ""
		if !c.used || !testFailed || c.judged {
			continue
		}
		doubt := &harm{harmUntested, strconv.Itoa(c.storedStatus), "not tested, so it may be open (" + string(c.closedGap) + ")"}
		e := p.effect(c.group.host, doubt, c.group.cause)
		e.Example = c.example()
		all.add(e)
	}
}

// closedCoverage counts the closed URLs of each host, and those that were tested.
func (p *plan) closedCoverage() (all []evidence.EditCoverage) {
	hosts := map[string]*evidence.EditCoverage{}
	for _, c := range p.cases {
		if !c.isClosed() {
			continue
		}
		host := c.group.host
		if hosts[host] == nil {
			hosts[host] = &evidence.EditCoverage{Kind: evidence.CoverageClosed, Name: host}
		}
		hosts[host].Total++
		switch {
		case c.judged, c.closedTested && c.closedGap == "":
			hosts[host].Checked++
		case p.change.After.Config.Settings.NoCompare:
			hosts[host].Reason = string(gapOptedOut)
		default:
			hosts[host].Reason = string(cmp.Or(c.closedGap, gapLimit))
		}
	}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		all = append(all, *hosts[host])
	}
	return all
}

// exposureOf returns the effect that a refused URL becomes public. Each part of a site needs its own
// consent, which does not depend on how the exposure was found, and has no size.
func (p *plan) exposureOf(g groupKey, r *traffic.Request, before string) evidence.ImpactEffect {
	e := p.effect(g.host, &harm{harmExposure, before, servedToAnyone}, g.cause+traffic.PathGroup(r.Path))
	e.Kind, e.Example = evidence.KindExposure, replay.Example(r)
	return e
}

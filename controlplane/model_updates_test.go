package controlplane_test

import (
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// A promise is the last acknowledged update of an item. Nodes must serve its value until it is published,
// someone undoes it, or a later request publishes another value. Unlike the reference, promises outlast
// a restore.
type promise struct {
	value string
	id    string // of the change that should publish it
}

// heldState is the DNS state that the nodes have of a zone.
type heldState struct {
	*zonedns.State
	record seal.ManagedRecord
}

func (s *simulation) sendUpdate(i item, value string) {
	ctx, t := s.t.Context(), s.tenants[i.zone]
	s.intent = request{writes: content{i: value}, saves: true, byKey: true}
	s.intent.clears = value == "" && s.savedContent()[i] != ""
	delete(s.spent, value)
	m := new(dns.Msg).SetUpdate(i.zone + ".")
	set := []dns.RR{&dns.TXT{Hdr: dns.RR_Header{Name: i.String() + ".", Rrtype: dns.TypeTXT, Ttl: zone.DefaultTTL}, Txt: []string{value}}}
	m.RemoveRRset(set)
	if value != "" {
		m.Insert(set)
	}
	in := zonedns.Update{Zone: t.ref.Name, Key: t.key.Name, Created: t.key.Created, Message: got(m.Pack())(s.t)}
	res, err := s.plane.Authority().Updates.Run(ctx, s.outside, in)
	s.must("the update", err)
	if res.Rcode != dns.RcodeSuccess {
		return // checkState judges the reason
	}
	if answer := s.answers()[i]; answer != value {
		s.failf("right after the update of %s to %q, nodes answer %q", i, value, answer)
	}
	if c := got(s.store.Tables().Queue.Newest(ctx, t.ref.ID))(s.t); c.Logged && s.find(c.ID) == nil {
		s.promises[i] = promise{value, c.ID}
		s.plane.Publish().Updates.Follow(ctx, c.ID)
	}
}

// requeuedRequest returns the request of an update that the platform has given a new change.
func (s *simulation) requeuedRequest(c *change.Change) *request {
	s.ok(s.store.Tables().Queue.LoadContent(s.t.Context(), []*change.Change{c}))
	op := c.Content.Zones[0].Ops[0]
	i := item{c.Zones[0].Name.String(), zone.MustName(op.Item.Name).In(c.Zones[0].Name)}
	value := ""
	if op.Value.Exists() {
		value = op.Value.Records[0].Content
	}
	s.logf("  the update of %s to %q is queued again as %s", i, value, c.ID)
	if sent := s.updated[i]; s.spent[value] && value != sent[len(sent)-1] {
		s.failf("an older update of %s to %q returns", i, value)
	}
	if p, ok := s.promises[i]; ok && p.value == value {
		s.promises[i] = promise{value, c.ID}
	}
	return &request{writes: content{i: value}, saves: true, byKey: true}
}

// release ends the promises that the publication of r keeps or replaces.
func (s *simulation) release(r *request) {
	for _, value := range r.writes {
		s.spent[value] = s.spent[value] || (r.byKey && value != "")
	}
	for i, p := range s.promises {
		_, writes := r.writes[i]
		update := s.find(p.id)
		isLater := update == nil || update.order < r.order
		if r.id == p.id || writes && isLater && !r.byKey && !r.recovers {
			delete(s.promises, i)
		}
	}
}

// followStates does what a node does with managed state.
func (s *simulation) followStates() {
	ctx := s.t.Context()
	var report zonedns.Report
	for _, record := range got(s.store.Certificates().RecordsAfter(ctx, 0, managed.MaxBatch))(s.t).Records {
		report.Sequence = record.Sequence
		held := s.held[record.Name]
		if record.Kind != managed.KindZoneDNS || record.Sequence == held.record.Sequence {
			continue
		}
		state := got(zonedns.Decode[zonedns.State](record.Value))(s.t)
		if held.State == nil || state.Descends(held.State) && zonedns.SerialAfter(state.Head.Serial, held.Head.Serial) {
			s.held[record.Name] = heldState{state, record}
			continue
		}
		report.Failures = append(report.Failures, zonedns.Failure{Zone: state.Name, Error: "diverged"})
		report.Records = append(report.Records, got(seal.SignManagedRecord(s.key, held.record))(s.t))
	}
	if report.Sequence != s.reported || report.Records != nil {
		got(s.plane.Authority().Reports.Receive(ctx, s.outside, &report))(s.t)
		s.reported = report.Sequence
	}
}

// answers returns what the nodes answer: their version with the updates that it lacks.
func (s *simulation) answers() content {
	s.followStates()
	act, _, err := seal.VerifyActivation(s.served.Activation, trust(s.t, s.key))
	s.ok(err)
	var zones []*zone.Zone
	for z := range got(seal.ReadUnverified(s.served.Sealed, nil))(s.t).Zones() {
		if held, ok := s.held[z.Name.String()]; ok {
			zones = append(zones, held.Updates.Entries.Beyond(act.Epoch, act.Generation).Apply(z))
		}
	}
	return contentOf(zones)
}

// checkAnswers checks that nodes keep the promises, and that no finished update hides the live value.
func (s *simulation) checkAnswers(changes []publish.ChangeView) {
	answers := s.answers()
	for _, i := range modelItems {
		mayBeLogged := func(c publish.ChangeView) bool {
			_, writes := s.find(c.ID).writes[i]
			return writes && c.Logged && (!c.State.Final() || c.Superseded != nil && s.openRollout() != nil)
		}
		p, promised := s.promises[i]
		switch {
		case promised && answers[i] != p.value:
			s.failf("the update of %s to %q was acknowledged, but nodes answer %q", i, p.value, answers[i])
		case !promised && answers[i] != s.live[i] && !slices.ContainsFunc(changes, mayBeLogged):
			s.failf("%s is published as %q, but nodes answer %q", i, s.live[i], answers[i])
		}
	}
}

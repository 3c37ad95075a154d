package zonedns

import (
	"testing"
	"time"
)

// mover is a signed zone, another provider of it, and the parent's records.
type mover struct {
	*Row
	t      *testing.T
	now    time.Time
	theirs DNSKEY
	// shared is set if the provider publishes the zone's key, and away if it is the one delegated.
	shared, away bool
	ds           []DS
}

func newMover(t *testing.T) *mover {
	m := &mover{Row: &Row{State: State{Name: apex}}, t: t, now: start, theirs: must(ParseDNSKEY(apex, "257 3 13 AwEAAQ=="))}
	m.Follow(activation(zoneWithTTL(hour), 1, 1), m.now)
	return m
}

// pass checks the zone once an hour. The parent's NS records last for two days, and its DS for one.
func (m *mover) pass(hours int) {
	for range hours {
		m.now = m.now.Add(time.Hour)
		server := asServed(m.DNSSEC)
		if m.away {
			tags := []uint16{m.theirs.Tag()}
			server = Server{Name: "ns.provider.test", Finding: Foreign, Keys: tags, KeyTTL: 3 * day, Anchors: tags, Signers: tags}
		}
		if m.away && m.shared {
			server.Keys = append(server.Keys, m.DNSSEC.Active)
		}
		m.observeServers(m.now, 2*day, []Server{server}, m.ds...)
	}
}

// wantStep checks the step after some hours, and that the zone does not ask the parent for a change.
func (m *mover) wantStep(hours int, want MoveStep) {
	m.t.Helper()
	m.pass(hours)
	if got, _ := m.NextMove(m.now); got != want || !m.DNSSEC.Moving() {
		m.t.Fatalf("got step %d with %+v, want %d", got, m.DNSSEC, want)
	}
	if cds, remove := m.DNSSEC.ForParent(); cds != nil || remove {
		m.t.Fatalf("the zone has a CDS record at step %d", want)
	}
}

func (m *mover) wantPhase(hours int, want Phase, providerKeys int) {
	m.t.Helper()
	m.pass(hours)
	if m.DNSSEC.Shown() != want || len(m.DNSSEC.ProviderKeys) != providerKeys {
		m.t.Fatalf("got %+v, want %s with %d keys of the provider", m.DNSSEC, want, providerKeys)
	}
}

func (m *mover) startToLeave() {
	_ = m.Enable(keyMaker(), nil, m.now)
	m.wantPhase(60, AwaitingDS, 0)
	m.ds = []DS{m.activeDS()}
	m.wantPhase(1, Secure, 0)
	_ = m.Enable(nil, []DNSKEY{m.theirs}, m.now)
	m.wantPhase(500, MovingOut, 1)
	m.wantStep(1, AddDS)
	m.shared, m.ds = true, append(m.ds, m.theirs.DS(apex))
	m.wantStep(25, AwaitKeys)
	m.wantStep(1, ChangeNameServers)
	m.away = true
}

func TestStepsOfAMoveIn(t *testing.T) {
	m := newMover(t)
	m.away, m.ds = true, []DS{m.theirs.DS(apex)}
	_ = m.Enable(keyMaker(), []DNSKEY{must(ParseDNSKEY(apex, "256 3 13 AQID"))}, m.now)
	m.wantStep(3, AddProviderKey)
	_ = m.Enable(nil, []DNSKEY{m.theirs}, m.now)
	m.wantStep(3, ShareKey)
	m.shared = true
	m.wantStep(1, AddDS)
	m.ds = append(m.ds, m.activeDS())
	m.wantStep(71, AwaitKeys) // the provider's DNSKEY set outlasts the DS
	m.wantStep(1, ChangeNameServers)
	m.away = false
	m.wantStep(49+72, AwaitDelegation)
	m.wantStep(1, RemoveDS)
	m.ds = m.ds[1:]
	m.wantPhase(30, Secure, 2)
}

func TestMoveInWithoutADSOffersNone(t *testing.T) {
	m := newMover(t)
	m.away = true
	_ = m.Enable(keyMaker(), []DNSKEY{m.theirs}, m.now)
	for range 200 {
		if m.pass(1); m.OffersDS() {
			t.Fatalf("the DS is offered in phase %s, while only the other provider is delegated", m.DNSSEC.Phase)
		}
	}
	m.away = false
	m.wantPhase(60, AwaitingDS, 1)
}

func TestStepsOfAMoveOut(t *testing.T) {
	m := newMover(t)
	m.startToLeave()
	// Disabling too early neither stops the signing, nor asks the parent to delete every DS.
	m.Disable(m.now)
	m.wantStep(49+72, AwaitDelegation)
	m.wantStep(1, RemoveDS)
	m.ds = m.ds[1:]
	m.wantStep(25, AwaitDS)
	m.wantPhase(2, Off, 0)
}

func TestRemovingTheKeysTurnsAMoveBack(t *testing.T) {
	m := newMover(t)
	m.startToLeave()
	m.pass(1)
	_ = m.RemoveProviderKeys(m.now)
	m.wantStep(500, ChangeNameServers)
	m.away = false
	m.wantStep(500, RemoveDS)
	m.ds = m.ds[:1]
	m.wantPhase(24, Retiring, 1)
	m.wantPhase(3, Secure, 0)
}

func TestUpgradeLeavesSignedZonesAlone(t *testing.T) {
	for _, phase := range []Phase{AwaitingDS, Secure} {
		m := newMover(t)
		_ = m.Enable(keyMaker(), nil, m.now)
		m.DNSSEC.Phase = phase
		if phase == Secure {
			m.ds = []DS{m.activeDS()}
		}
		since := m.DNSSEC.Since
		m.observeServers(start.Add(time.Minute), day, []Server{{Name: "ns1.platform.test", Finding: Unreachable}}, m.ds...)
		m.pass(100)
		if m.DNSSEC.Since != since || !m.OffersDS() || m.Bogus() != nil {
			t.Errorf("%s became %+v", phase, m.DNSSEC)
		}
	}
}

package authority

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// Reports receives what nodes hold and observe.
type Reports struct {
	states *States
	keeper *Keeper
	keys   *live.Keys
	audit  *access.AuditLog
	log    *slog.Logger

	mu            sync.Mutex
	summed        uint64 // the keeper's managed sequence number when sum was read
	sum, sequence uint64
}

// maxErrorText limits an error from a node, in bytes.
const maxErrorText = 300

// Receive stores a node's report, and adopts the states that the database has lost.
func (s *Reports) Receive(ctx context.Context, p model.Principal, r *zonedns.Report) (a zonedns.Answer, err error) {
	if err := model.RequireNode(p); err != nil {
		return a, err
	}
	if max(len(r.Failures), len(r.Aliases), len(r.Secondaries), len(r.Records)) > zonedns.MaxReportItems || r.Sequence >= 1<<53 {
		return a, model.Malformed("", "report", "malformed", "a report needs a sequence number below 2^53, and at most %d items in each list",
			zonedns.MaxReportItems)
	}
	for i := range r.Failures {
		r.Failures[i].Error = safetext.OneLine(r.Failures[i].Error, maxErrorText)
	}
	now := s.states.clock.DatabaseNow()
	if err := s.states.store.SaveHolding(ctx, p.NodeID, Holding{r.Holding, now}); err != nil {
		return a, err
	}
	s.keeper.health.heard(now, r.WantsFleet)
	for _, signed := range r.Records {
		if err := s.adopt(ctx, p, signed); err != nil {
			return a, err
		}
	}
	for _, report := range r.Aliases {
		if err := s.takeAliases(ctx, report); err != nil {
			return a, err
		}
	}
	for _, report := range r.Secondaries {
		if err := s.takeSecondary(ctx, report); err != nil {
			return a, err
		}
	}
	if a.SendRecords, err = s.differs(ctx, r); err == nil {
		a.CookieSecret, err = hkdf.Key(sha256.New, []byte(s.keys.Signing.SecretHex()), nil, "guardyn-dns-cookies-v1", 16)
	}
	return a, err
}

// differs reports whether a node that has read every state holds other keys than the database.
func (s *Reports) differs(ctx context.Context, r *zonedns.Report) (_ bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	differs := func() bool { return r.Sequence > 0 && r.Sequence >= s.sequence && r.Checksum != s.sum }
	if managed := s.keeper.managed.Load(); managed != s.summed || differs() {
		if s.sum, s.sequence, err = s.states.store.Checksum(ctx); err != nil {
			s.summed = 0
			return false, err
		}
		s.summed = managed
	}
	return differs(), nil
}

// errIgnored ends the transaction of a report that changes nothing.
var errIgnored = errors.New("the report changes nothing")

// take updates a row if f returns true.
func (s *Reports) take(ctx context.Context, name zone.Name, limit int, f func(*zonedns.Row, time.Time) bool, a ...model.AuditEntry) (bool, error) {
	// Every node reports the same, so read first.
	r, err := s.states.store.Get(ctx, name)
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return false, err
	}
	if r.Name = name; !f(&r, s.states.clock.DatabaseNow()) {
		return false, nil
	}
	_, err = s.states.update(ctx, name, limit, func(r *zonedns.Row, now time.Time) error {
		if !f(r, now) {
			return errIgnored
		}
		return nil
	}, a...)
	if errors.Is(err, zonedns.ErrTooLarge) {
		s.log.Warn("cannot store a node's DNS report", "zone", name.String(), "error", err)
	}
	if errors.Is(err, errIgnored) || errors.Is(err, zonedns.ErrTooLarge) {
		return false, nil
	}
	return err == nil, err
}

// adopt merges a signed record into the database. It ignores one that this installation did not sign.
func (s *Reports) adopt(ctx context.Context, p model.Principal, signed string) error {
	platform, err := s.states.state.CheckedPlatform(ctx)
	if err != nil {
		return err
	}
	record, err := s.keys.VerifyManaged(signed)
	if err != nil || record.Platform != platform.ID || record.Kind != managed.KindZoneDNS {
		s.log.Warn("ignoring DNS state that this installation did not sign", "node", p.NodeName)
		return nil
	}
	held, err := zonedns.Decode[zonedns.State](record.Value)
	if err != nil {
		return err
	}
	adopted, err := s.take(ctx, held.Name, zonedns.MaxSize, func(r *zonedns.Row, now time.Time) bool {
		if !r.Adopt(held, now) {
			return false
		}
		r.Progress = zonedns.Progress{} // the waits start again
		r.Maintain(nil, now)
		return true
	}, s.audit.Entry(p, held.Workspace, "zone.dns_adopt", held.Name.String()))
	if adopted {
		s.log.Warn("the database had lost DNS keys or serials; recovered them from a node", "zone", held.Name.String(), "node", p.NodeName)
	}
	return err
}

func (s *Reports) takeAliases(ctx context.Context, report zonedns.AliasReport) error {
	if len(report.Targets) > zonedns.MaxAliases {
		return nil
	}
	for target, a := range report.Targets {
		a.Addresses = zonedns.LimitAddresses(a.Addresses)
		report.Targets[target] = a
	}
	_, err := s.take(ctx, report.Zone, zonedns.UserSize, func(r *zonedns.Row, now time.Time) bool {
		h := &r.Head
		if !r.Transferred() || h.Serial != report.Serial || !h.TakesTargets(report.Targets, now) || maps.EqualFunc(h.Aliases, report.Targets, zonedns.Alias.Equal) {
			return false
		}
		h.Aliases, h.ResolvedAt = report.Targets, now.UTC()
		return true
	})
	return err
}

func (s *Reports) takeSecondary(ctx context.Context, report zonedns.SecondaryReport) error {
	_, err := s.take(ctx, report.Zone, zonedns.MaxSize, func(r *zonedns.Row, _ time.Time) bool {
		was := r.Progress.Secondaries[report.Address]
		is := secondaryProgress(was, report.Observation, r.Head.Serial)
		if is == was || !slices.Contains(r.Secondaries(), report.Address) {
			return false
		}
		if r.Progress.Secondaries == nil {
			r.Progress.Secondaries = map[netip.AddrPort]zonedns.Observation{}
		}
		r.Progress.Secondaries[report.Address] = is
		return true
	})
	return err
}

// secondaryProgress combines what is known of a secondary with a node's new observation.
func secondaryProgress(was, is zonedns.Observation, head uint32) zonedns.Observation {
	if is.Serial != 0 && zonedns.SerialAfter(is.Serial, head) {
		return zonedns.Observation{Error: fmt.Sprintf(
			"it has the higher serial %d from another primary or from before a restore; delete its copy, or run gdn zone serial ZONE --after %[1]d", is.Serial)}
	}
	// A secondary may admit only some nodes, and a slow node reports an older serial.
	if was.Serial != 0 && !is.Has(was.Serial) {
		is.Serial = was.Serial
	}
	if is.Error = safetext.OneLine(is.Error, maxErrorText); is.Has(head) {
		is.Error = ""
	}
	return is
}

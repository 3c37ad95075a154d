package authority

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxKeyUpdates limits the updates that one control plane evaluates for one key in a minute.
const maxKeyUpdates = 1200

// queuedWait is how long the response waits for a change that is behind or in a rollout. Clients that
// use the defaults of the Go DNS library, such as external-dns, give up after 2 s.
const queuedWait = 1500 * time.Millisecond

const (
	// errKey is the result of an update whose node has yet to learn that the key no longer works.
	errKey = dnsupdate.Error(dns.RcodeNotAuth)
	// errFlood follows the first refusal for maxKeyUpdates. It is not recorded.
	errFlood = dnsupdate.Error(dns.RcodeRefused)
)

// Updates runs the dynamic updates (RFC 2136) that nodes forward.
type Updates struct {
	states *States
	queue  *publish.UpdateQueue
	audit  *access.AuditLog
	log    *slog.Logger

	mu    sync.Mutex
	turns map[zone.ID]chan struct{} // a lock for each zone, which spares this process conflicts with itself
	usage map[string]int            // by key, in the minute from since
	since time.Time
}

// admit counts an update by a key. Within the limit, it returns the zone's lock.
func (s *Updates) admit(id zone.ID, by change.Author) (turn chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.since) >= time.Minute {
		s.usage, s.since = map[string]int{}, time.Now()
		maps.DeleteFunc(s.turns, func(_ zone.ID, turn chan struct{}) bool { return len(turn) == 0 })
	}
	switch s.usage[by.TokenID]++; {
	case s.usage[by.TokenID] > maxKeyUpdates+1:
		return nil, errFlood
	case s.usage[by.TokenID] > maxKeyUpdates:
		return nil, change.Because("change_rate", "a key can send at most %d updates a minute; wait, or send several records in one update", maxKeyUpdates)
	case s.turns[id] == nil:
		s.turns[id] = make(chan struct{}, 1)
	}
	return s.turns[id], nil
}

// Run evaluates an update, and waits up to zonedns.UpdateWait for its change. The caller must be a
// node. An error means that the update may or may not take effect.
func (s *Updates) Run(ctx context.Context, p model.Principal, in zonedns.Update) (res zonedns.UpdateResult, err error) {
	if err := model.RequireNode(p); err != nil {
		return res, err
	}
	u := &update{Updates: s, in: in, began: time.Now()}
	res, err = u.run(ctx)
	if code, ok := errors.AsType[dnsupdate.Error](err); ok {
		return zonedns.UpdateResult{Rcode: int(code)}, nil
	}
	why, refused := errors.AsType[*change.Reason](err)
	if full, ok := errors.AsType[*change.LimitError](err); ok {
		why, refused = change.Because(full.Code, "%s", full.Message), true
	}
	if invalid, ok := errors.AsType[*model.ProblemsError](err); ok {
		why, refused = change.Because(change.CodeProblems, "%s", invalid.Problems[0].Message), true
	}
	if !refused {
		return res, err
	}
	if err := s.queue.Refuse(ctx, u.zone, u.by, why); err != nil {
		s.log.Warn("could not record a refused update", "zone", in.Zone, "key", in.Key, "reason", why.Message, "error", err)
	}
	return zonedns.UpdateResult{Rcode: dns.RcodeRefused}, nil
}

// update is one dynamic update.
type update struct {
	*Updates
	in      zonedns.Update
	began   time.Time
	zone    change.ZoneRef
	by      change.Author
	message *dnsupdate.Message
}

func (u *update) row() model.ZoneRow {
	return model.ZoneRow{ID: u.zone.ID, Name: u.zone.Name, Workspace: u.zone.Workspace}
}

// key returns the update's key if it still works.
func (u *update) key(r *zonedns.Row) (*zonedns.AccessKey, error) {
	k := r.KeyCreated(u.in.Key, u.in.Created)
	if k == nil || k.Expired(u.states.clock.DatabaseNow()) {
		return nil, errKey
	}
	return k, nil
}

// authorize sets the update's zone and author.
func (u *update) authorize(ctx context.Context) error {
	r, err := u.states.store.Get(ctx, u.in.Zone)
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return err
	}
	k, err := u.key(&r)
	if err != nil {
		return err
	}
	owners, err := u.states.directory.ZoneOwners(ctx, []zone.ID{r.Zone})
	if err != nil {
		return err
	}
	if owners[r.Zone] != r.Workspace {
		return errKey
	}
	from, _ := u.in.From.MarshalText() // it cannot fail
	u.zone, u.by = change.ZoneRef{ID: r.Zone, Name: r.Name, Workspace: r.Workspace}, change.KeyAuthor(r.Zone, k, string(from))
	if !k.Update {
		return change.Because(change.CodeGrant, "the key does not allow updates")
	}
	return nil
}

func (u *update) run(ctx context.Context) (res zonedns.UpdateResult, err error) {
	if err := u.authorize(ctx); err != nil {
		return res, err
	}
	turn, err := u.admit(u.zone.ID, u.by)
	if err != nil {
		return res, err
	}
	if u.message, err = dnsupdate.Parse(u.in.Message, u.zone.Name); err != nil {
		return res, err
	}
	for {
		if res, err = u.attempt(ctx, turn); !errors.Is(err, model.ErrConflict) || time.Since(u.began) > zonedns.UpdateWait {
			return res, err
		}
	}
}

// attempt returns ErrConflict if the update must be evaluated again.
func (u *update) attempt(ctx context.Context, turn chan struct{}) (res zonedns.UpdateResult, err error) {
	select {
	case turn <- struct{}{}:
	case <-ctx.Done():
		return res, ctx.Err()
	}
	res, effect, c, err := u.submit(ctx)
	if <-turn; c == nil || err != nil {
		return res, err
	}
	waiting, cancel := context.WithDeadline(ctx, u.began.Add(zonedns.UpdateWait))
	defer cancel()
	// Challenges do not wait for the records, unless those can be decided at once.
	if c = u.queue.Follow(waiting, c); effect.ChangesChallenges() && (!c.State.Final() || c.State == change.Published) {
		if res.Serial, err = u.changeChallenges(ctx, effect, nil); err != nil {
			return res, err
		}
	}
	waiting, cancel = context.WithDeadline(ctx, u.began.Add(queuedWait))
	defer cancel()
	switch c = u.queue.Await(waiting, c); {
	case !c.State.Final():
		res.Queued = true
	case c.State == change.Published:
		// Move the head now, so that the client's next transfer has the update. Otherwise the Keeper does.
		if r, err := u.states.Change(ctx, u.row(), func(*zonedns.Row, time.Time) error { return nil }); err == nil {
			res.Serial = r.Head.Serial
		}
		res.Epoch, res.Generation = c.Epoch, c.Generation
	case c.Reason.Code == change.CodePrecondition:
		return res, model.ErrConflict
	default:
		res.Rcode = dns.RcodeRefused
	}
	return res, nil
}

// submit evaluates the update, and queues its change. If it needs none, submit completes the update.
func (u *update) submit(ctx context.Context) (res zonedns.UpdateResult, _ *dnsupdate.Effect, _ *change.Change, err error) {
	o, err := u.queue.Outlook(ctx, u.zone)
	if err != nil {
		return res, nil, nil, err
	}
	if o.Live == nil {
		return res, nil, nil, dnsupdate.Error(dns.RcodeNotAuth)
	}
	evaluate := func(r *zonedns.Row) (*dnsupdate.Effect, error) {
		if _, err := u.key(r); err != nil {
			return nil, err
		}
		return u.message.Evaluate(&dnsupdate.View{Live: o.Live, Next: o.Next, State: &r.State}, u.by.Key.Grant)
	}
	r, err := u.states.store.Get(ctx, u.zone.Name)
	if err != nil {
		return res, nil, nil, err
	}
	effect, err := evaluate(&r)
	if err == nil {
		err = effect.Apply(&r.State, time.Now()) // only to check the limit
	}
	switch {
	case err != nil:
	case len(effect.Ops) > 0:
		c, err := u.queue.Append(ctx, o, u.by, effect.Ops)
		return res, effect, c, err
	case effect.ChangesChallenges():
		res.Serial, err = u.changeChallenges(ctx, effect, evaluate)
	default:
		res = zonedns.UpdateResult{Epoch: o.Epoch, Generation: o.Generation, Serial: r.Head.Serial}
	}
	return res, nil, nil, err
}

// changeChallenges applies an effect to the zone's state, and returns the new serial. If evaluate is
// not nil, it must give the same effect for the locked state.
func (u *update) changeChallenges(ctx context.Context, e *dnsupdate.Effect, evaluate func(*zonedns.Row) (*dnsupdate.Effect, error)) (uint32, error) {
	a := u.audit.Entry(u.by.Principal(), u.zone.Workspace, "zone.challenge", u.zone.Name.String())
	a.Detail = model.AuditDetail(map[string]any{"added": describe(e.Added), "removed": describe(e.Removed)})
	r, err := u.states.Change(ctx, u.row(), func(r *zonedns.Row, now time.Time) error {
		if evaluate != nil {
			again, err := evaluate(r)
			if err != nil {
				return err
			}
			if len(again.Ops) > 0 || !slices.Equal(again.Added, e.Added) || !slices.Equal(again.Removed, e.Removed) {
				return model.ErrConflict
			}
		}
		return e.Apply(&r.State, now)
	}, a)
	return r.Head.Serial, err
}

// describe lists challenges for the audit log.
func describe(challenges []zonedns.Challenge) string {
	var lines []string
	for _, c := range challenges {
		lines = append(lines, c.Name.String()+" TXT "+c.Value)
	}
	return safetext.Clip(strings.Join(lines, ", "), model.MaxMessage)
}

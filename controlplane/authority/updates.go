package authority

import (
	"context"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/time/rate"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// One control plane evaluates maxKeyBurst updates of a key at once, and then maxKeyUpdates a minute.
const (
	maxKeyBurst   = 12_000
	maxKeyUpdates = 1200
)

// queuedWait is how long the response waits for the change of an update that is not logged. Clients that
// use the defaults of the Go DNS library, such as external-dns, give up after 2 s.
const queuedWait = 1500 * time.Millisecond

const (
	// errKey is the result of an update whose node has yet to learn that the key no longer works.
	errKey = dnsupdate.Error(dns.RcodeNotAuth)
	// errLost is the result of an update that depends on records that a restore has lost.
	errLost = dnsupdate.Error(dns.RcodeServerFailure)
	// errFlood follows the first refusal for maxKeyUpdates. It is not recorded.
	errFlood = dnsupdate.Error(dns.RcodeRefused)
)

// Updates runs the dynamic updates (RFC 2136) that nodes forward.
type Updates struct {
	outside Outside
	states  *States
	queue   *publish.UpdateQueue
	changes ChangeStore
	audit   *access.AuditLog
	log     *slog.Logger

	mu sync.Mutex
	// waiting holds the updates for the next batch. A zone has an entry while a goroutine works on it.
	waiting map[zone.Name][]*update
	usage   map[keyID]*keyUsage
	pruned  time.Time // when usage lost its idle keys
}

type keyUsage struct {
	allowance *rate.Limiter
	refused   time.Time // when a refusal was last recorded
}

type keyID struct {
	zone    zone.Name
	created zonedns.Stamp
}

// update is one attempt to run a dynamic update.
type update struct {
	in        zonedns.Update
	mac       string // empty if the node is too old to send it
	overLimit error
	abandoned func() error // of the request's context
	// again means that the change of an earlier attempt failed a prerequisite at its turn.
	again bool

	// The batch sets the remaining fields, and then closes decided.
	decided chan struct{}
	zone    change.ZoneRef
	by      change.Author
	ops     []change.Op // of its effect, even if that is refused
	outcome
}

type outcome struct {
	res zonedns.UpdateResult
	err error
	// evaluated is false for a copy, and for an update whose key does not work.
	evaluated bool
	effect    *dnsupdate.Effect
	change    *change.Change
	// waitsFor is the ID of the update's change, if nodes serve it only once that is published.
	waitsFor string
}

// admit counts an update by a key, and refuses it if the key is over its limit.
func (s *Updates) admit(key keyID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.pruned) >= time.Minute {
		maps.DeleteFunc(s.usage, func(_ keyID, u *keyUsage) bool { return u.allowance.Tokens() >= maxKeyBurst })
		s.pruned = time.Now()
	}
	u := s.usage[key]
	if u == nil {
		u = &keyUsage{allowance: rate.NewLimiter(rate.Every(time.Minute/maxKeyUpdates), maxKeyBurst)}
		s.usage[key] = u
	}
	if u.allowance.Allow() {
		return nil
	}
	if time.Since(u.refused) < time.Minute {
		return errFlood
	}
	u.refused = time.Now()
	return change.Because("change_rate", "a key can send %d updates at once, and then %d a minute; wait, or send several records in one update",
		maxKeyBurst, maxKeyUpdates)
}

// Run evaluates an update and stores its effect. The caller must be a node. An error means that the
// update may or may not take effect.
func (s *Updates) Run(ctx context.Context, p model.Principal, in zonedns.Update) (zonedns.UpdateResult, error) {
	began := time.Now()
	u, err := s.newUpdate(ctx, p, in)
	if errors.Is(err, errFlood) {
		return zonedns.UpdateResult{Rcode: dns.RcodeRefused}, nil
	}
	if err != nil {
		return zonedns.UpdateResult{}, err
	}
	s.enqueue(ctx, u)
	return s.await(ctx, u, began)
}

func (s *Updates) newUpdate(ctx context.Context, p model.Principal, in zonedns.Update) (*update, error) {
	if err := model.RequireNode(p); err != nil {
		return nil, err
	}
	if len(in.MAC) > sha512.Size {
		return nil, model.Malformed("", "mac", "malformed", "a MAC has at most %d bytes, got %d", sha512.Size, len(in.MAC))
	}
	overLimit := s.admit(keyID{in.Zone, in.Created})
	if errors.Is(overLimit, errFlood) {
		return nil, errFlood
	}
	return &update{in: in, mac: hex.EncodeToString(in.MAC), overLimit: overLimit, abandoned: ctx.Err, decided: make(chan struct{})}, nil
}

// await returns the result of an update that is enqueued.
func (s *Updates) await(ctx context.Context, u *update, began time.Time) (res zonedns.UpdateResult, err error) {
	for {
		select {
		case <-u.decided:
		case <-ctx.Done():
			return res, ctx.Err()
		}
		if u.err != nil {
			return s.reject(ctx, u)
		}
		if u.waitsFor == "" {
			return u.res, nil
		}
		res, err = s.awaitChange(ctx, u, began)
		if !errors.Is(err, model.ErrConflict) || time.Since(began) > zonedns.UpdateWait {
			return res, err
		}
		u = &update{in: u.in, mac: u.mac, overLimit: u.overLimit, abandoned: ctx.Err, again: true, decided: make(chan struct{})}
		s.enqueue(ctx, u)
	}
}

// readZone returns the state and the outlook of a zone. It returns errKey unless the zone is published
// and its keys are those of its workspace.
func (s *Updates) readZone(ctx context.Context, name zone.Name) (zonedns.Row, *outlook, error) {
	r, err := s.states.store.Get(ctx, name)
	if errors.Is(err, model.ErrNotFound) {
		err = errKey
	}
	if err != nil {
		return r, nil, err
	}
	owners, err := s.states.directory.ZoneOwners(ctx, []zone.ID{r.Zone})
	if err != nil {
		return r, nil, err
	}
	o, err := s.outlookOf(ctx, change.ZoneRef{ID: r.Zone, Name: r.Name, Workspace: r.Workspace}, r.Updates.Entries)
	if err == nil && (o.Live == nil || owners[r.Zone] != r.Workspace) {
		err = errKey
	}
	return r, o, err
}

// keyOf returns the key of an update, or nil if it no longer works.
func (s *Updates) keyOf(u *update, r *zonedns.Row) *zonedns.AccessKey {
	k := r.KeyCreated(u.in.Key, u.in.Created)
	if k == nil || k.Expired(s.states.clock.DatabaseNow()) {
		return nil
	}
	return k
}

// refusalOf returns the reason if err refuses an update, and otherwise nil.
func refusalOf(err error) *change.Reason {
	if full, ok := errors.AsType[*change.LimitError](err); ok {
		return change.Because(full.Code, "%s", full.Message)
	}
	if invalid, ok := errors.AsType[*model.ProblemsError](err); ok {
		return change.Because(change.CodeProblems, "%s", invalid.Problems[0].Message)
	}
	why, _ := errors.AsType[*change.Reason](err)
	return why
}

// reject returns the response to an update that failed, and records the reason for a refusal.
func (s *Updates) reject(ctx context.Context, u *update) (zonedns.UpdateResult, error) {
	if code, ok := errors.AsType[dnsupdate.Error](u.err); ok {
		return zonedns.UpdateResult{Rcode: int(code)}, nil
	}
	why := refusalOf(u.err)
	if why == nil || u.by.Key == nil {
		return zonedns.UpdateResult{}, u.err
	}
	if err := s.storeRefusal(ctx, u.zone, u.by, u.ops, why); err != nil {
		s.log.Warn("could not record a refused update", "zone", u.in.Zone, "key", u.in.Key, "reason", why.Message, "error", err)
	}
	return zonedns.UpdateResult{Rcode: dns.RcodeRefused}, nil
}

// awaitChange waits for the change of an update that is not logged. It returns ErrConflict if the
// update must be evaluated again.
func (s *Updates) awaitChange(ctx context.Context, u *update, began time.Time) (zonedns.UpdateResult, error) {
	driving, cancel := context.WithDeadline(ctx, began.Add(zonedns.UpdateWait))
	defer cancel()
	c := s.queue.Follow(driving, u.waitsFor)
	waiting, cancel := context.WithDeadline(ctx, began.Add(queuedWait))
	defer cancel()
	c = s.awaitEnd(waiting, c)
	res := u.res
	switch {
	case !c.State.Final():
		res.Queued = true
	case c.State == change.Published:
		// Move the head now, so that the client's next transfer has the update. Otherwise the Keeper does.
		if r, err := s.states.Change(ctx, rowOf(u.zone), func(*zonedns.Row, time.Time) error { return nil }); err == nil {
			res.Serial = r.Head.Serial
		}
		res.Epoch, res.Generation = c.Epoch, c.Generation
	case c.Reason.Code == change.CodePrecondition && u.evaluated:
		return res, model.ErrConflict
	default:
		res.Rcode = dns.RcodeRefused
	}
	return res, nil
}

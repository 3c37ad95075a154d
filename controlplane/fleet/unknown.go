package fleet

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

const (
	// maxUnknown limits the unknown nodes that are reported, and the writes for them in unknownInterval.
	maxUnknown      = 16
	unknownInterval = time.Minute
	// unknownLifetime is how long an unknown node is reported after its last poll.
	unknownLifetime = 5 * time.Minute
)

// UnknownNode is a node that polls with a token which the database lacks. Nothing about it is verified.
type UnknownNode struct {
	TokenHash [32]byte
	Address   string
	Version   int64
	SeenAt    time.Time
	// Rejoined means that the node has a new token, although its old process may poll once more.
	Rejoined bool
}

// UnknownStore holds the unknown nodes, so that every control plane reports them.
type UnknownStore interface {
	// Put stores n, and deletes the nodes that were last seen before since. It never resets Rejoined.
	Put(ctx context.Context, n UnknownNode, since time.Time) error
	// List returns the addresses and versions of the nodes that have not rejoined.
	List(ctx context.Context, since time.Time, limit int) ([]UnknownNode, error)
}

// UnknownNodes reports the nodes that joined after the backup of a restored database. They keep serving,
// and get no changes. Anyone can pose as one, so a report has no other effect.
type UnknownNodes struct {
	store UnknownStore
	nodes *Nodes

	mu      sync.Mutex
	written map[string]time.Time // by address, so that one machine cannot hide the others
}

func (u *UnknownNodes) enabled() bool {
	return !u.nodes.state.Restore.RestoredAt().IsZero()
}

// Note takes a poll whose token has failed authentication.
func (u *UnknownNodes) Note(ctx context.Context, token, from string, q nodeproto.Poll) {
	ofThisFleet := slices.ContainsFunc(q.TrustedKeys, u.nodes.keys.Trusted.Has)
	if !u.enabled() || !ofThisFleet {
		return
	}
	if removed, err := u.nodes.WasRemoved(ctx, token); removed || err != nil {
		return
	}
	if u.admit(from) {
		u.put(ctx, UnknownNode{TokenHash: access.HashSecret(token), Address: from, Version: int64(min(q.Have, math.MaxInt64))})
	}
}

// admit reports whether a poll from an address may cause a write now.
func (u *UnknownNodes) admit(from string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.written, func(_ string, at time.Time) bool { return time.Since(at) >= unknownInterval })
	if _, recent := u.written[from]; recent || len(u.written) == maxUnknown {
		return false
	}
	u.written[from] = time.Now()
	return true
}

// Rejoined ends the report of the node that had this token.
func (u *UnknownNodes) Rejoined(ctx context.Context, token string) {
	if u.enabled() {
		u.put(ctx, UnknownNode{TokenHash: access.HashSecret(token), Rejoined: true})
	}
}

func (u *UnknownNodes) put(ctx context.Context, n UnknownNode) {
	n.SeenAt = u.nodes.clock.DatabaseNow()
	if err := u.store.Put(ctx, n, n.SeenAt.Add(-unknownLifetime)); err != nil {
		u.nodes.log.Warn("could not record an unknown node", "from", n.Address, "error", err)
	}
}

// Polling reports whether an unknown node has recently contacted this process.
func (u *UnknownNodes) Polling() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, at := range u.written {
		if time.Since(at) < unknownLifetime {
			return true
		}
	}
	return false
}

// Problems returns at most one problem, which names the unknown nodes. Only operators may see it.
func (u *UnknownNodes) Problems(ctx context.Context) ([]model.Problem, error) {
	if !u.enabled() {
		return nil, nil
	}
	all, err := u.store.List(ctx, u.nodes.clock.DatabaseNow().Add(-unknownLifetime), maxUnknown)
	if err != nil || all == nil {
		return nil, err
	}
	var places []string
	for _, n := range all {
		places = append(places, fmt.Sprintf("%s (version %d)", n.Address, n.Version))
	}
	format := "an unknown node at %s gets no changes, because the restored database lacks it"
	if len(all) > 1 {
		format = "unknown nodes at %s get no changes, because the restored database lacks them"
	}
	found := model.Problem{Code: string(problem.NodeUnknown), Message: fmt.Sprintf(format, strings.Join(places, ", "))}
	fix := problem.NodeUnknown.Offer(remedy.Target{}, remedy.Rights{Operator: true})
	return []model.Problem{model.WithFix(found, fix.String())}, nil
}

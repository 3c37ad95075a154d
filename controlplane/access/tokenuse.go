package access

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

const (
	// useInterval is how often the last use of tokens is written.
	useInterval = time.Minute
	// lastUseTimeout limits how long the final write can delay a shutdown.
	lastUseTimeout = time.Second
)

// TokenDetails describes a token to people. A field is zero if it is unknown.
type TokenDetails struct {
	Owner, Issuer string // email addresses
	LastUsed      time.Time
}

// TokenUses collects when the tokens of users were last used, so that requests do not write.
type TokenUses struct {
	index Index
	clock *model.Clock
	log   *slog.Logger

	mu      sync.Mutex
	unsaved map[string]time.Time // by token ID
}

func (u *TokenUses) note(p model.Principal) {
	if p.UserID == "" || p.TokenID == "" {
		return
	}
	now := u.clock.Now().UTC()
	u.mu.Lock()
	defer u.mu.Unlock()
	u.unsaved[p.TokenID] = now
}

// Run saves the uses periodically, and once more when ctx is done.
func (u *TokenUses) Run(ctx context.Context) {
	tick := time.NewTicker(useInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			u.save(ctx)
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastUseTimeout)
			defer cancel()
			u.save(last)
			return
		}
	}
}

func (u *TokenUses) pending() map[string]time.Time {
	u.mu.Lock()
	defer u.mu.Unlock()
	return maps.Clone(u.unsaved)
}

// save leaves the uses for the next attempt if it fails.
func (u *TokenUses) save(ctx context.Context) {
	uses := u.pending()
	if len(uses) == 0 {
		return
	}
	if err := u.index.SaveTokenUses(ctx, uses); err != nil {
		u.log.Warn("could not save the last use of tokens", "error", err)
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.unsaved, func(id string, at time.Time) bool { return at.Equal(uses[id]) })
}

// Details describes tokens by ID, including uses that this process has not saved yet. It checks no
// permission, so the tokens must come from a method that does.
func (u *TokenUses) Details(ctx context.Context, tokens ...model.Token) (map[string]TokenDetails, error) {
	ids := make([]string, len(tokens))
	for i, t := range tokens {
		ids[i] = t.ID
	}
	unsaved := u.pending() // first, so that a concurrent save cannot hide a use
	all, err := u.index.TokenDetails(ctx, ids)
	for id, d := range all {
		if unsaved[id].After(d.LastUsed) {
			d.LastUsed = unsaved[id]
			all[id] = d
		}
	}
	return all, err
}

package web

import (
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/flow"
)

// quicFlow applies package flow to a QUIC connection. quic-go sizes the windows, and never shrinks one.
type quicFlow struct {
	began time.Time

	mu      sync.Mutex
	account flow.Account
	charged int
	unread  flow.Unread
}

// setAccount names who pays for a larger window. A connection serves only one zone.
func (f *quicFlow) setAccount(a flow.Account) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.charged == 0 {
		f.account = a
	}
}

// grow reports whether the connection's window may grow by n bytes.
func (f *quicFlow) grow(n int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.account.Take(n) {
		return false
	}
	f.charged += n
	return true
}

func (f *quicFlow) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.account.Release(f.charged)
	f.account, f.charged = flow.Account{}, 0
}

// sent records n bytes of a response, and readTime returns how long the client may need for them.
func (f *quicFlow) sent(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unread.Add(n, time.Since(f.began))
}

func (f *quicFlow) readTime() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.unread.Left(time.Since(f.began))
}

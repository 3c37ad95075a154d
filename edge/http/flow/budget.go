// Package flow holds the rules of flow control that HTTP/2, HTTP/3 and the origin client share. It has
// no I/O.
//
// A receive window is a promise to buffer that much. Every stream starts with a small one, which the
// limits on requests bound. Anything more comes from one [Budget] for the node.
package flow

import "github.com/guardyn-edge/guardyn/protocol/fair"

const (
	// NodeBudget limits the growth of all windows of a node.
	NodeBudget = 256 << 20
	// MaxWindow is the largest window of a stream from a client.
	MaxWindow = 8 << 20
	// restShare keeps each growth within this fraction of what its owner has left. Windows thus get
	// smaller as the budget fills, and a few stalled streams cannot take all of it.
	restShare = 8
)

// Budget is the memory that a node promises in grown windows. It is safe for concurrent use.
type Budget struct{ shared fair.Budget }

// NewBudget returns a budget of limit bytes.
func NewBudget(limit int64) *Budget { return &Budget{shared: fair.Budget{Limit: limit}} }

// Used returns the bytes that are promised.
func (b *Budget) Used() int64 { return b.shared.Used() }

// Account returns an owner's access to b, which may be nil.
func (b *Budget) Account(owner fair.Owner) Account { return Account{b, owner} }

// Account charges windows to one workspace. The zero value allows no growth.
type Account struct {
	budget *Budget
	owner  fair.Owner
}

// offer returns the most that one growth may take now.
func (a Account) offer() int {
	if a.budget == nil {
		return 0
	}
	shared := &a.budget.shared
	rest := shared.Limit - shared.Used()
	if a.owner.Contested() {
		held := shared.Held(a.owner)
		rest = fair.Share(held+rest) - held
	}
	return int(max(rest, 0) / restShare)
}

// Take charges n bytes, and reports whether they were available.
func (a Account) Take(n int) bool {
	return n > 0 && n <= a.offer() && a.budget.shared.Take(a.owner, int64(n))
}

// Release returns n bytes that Take has charged.
func (a Account) Release(n int) {
	if n > 0 {
		a.budget.shared.Release(a.owner, int64(n))
	}
}

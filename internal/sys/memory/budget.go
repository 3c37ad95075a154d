// Package memory admits large requests and publications by the memory that they need, so that
// they cannot end the process.
package memory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
)

// RecordCost is the peak memory, including garbage, that a server takes to import or sync one
// record, apart from its text.
const RecordCost = 1280

// assumedLimit applies where the platform reports none.
const assumedLimit = 8 << 30

// ErrBusy means that other requests have the memory for now.
var ErrBusy = errors.New("other imports and syncs are using the server's memory")

// TooLargeError means that a request would not fit even if it were the only one.
type TooLargeError struct{ Limit int64 }

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("it needs more than the %d MiB of memory that the server has free for one import or sync. "+
		"A zone's existing records count too, and other zones and the cache reduce what is free", e.Limit>>20)
}

// Budget divides memory among tenants. It is safe for concurrent use.
type Budget struct {
	total, perTenant int64
	small            int64 // a request up to this size is admitted however full the heap is
	limit            int64
	heap             *heap // nil if the limit is unknown

	mu       sync.Mutex
	held     int64 // heap bytes that belong to no reservation, as last measured
	used     int64
	byTenant map[string]int64
}

// NewBudget returns the budget of a process that may use limit bytes. One tenant can reserve half
// of them, and all together five eighths.
func NewBudget(limit int64) *Budget {
	return &Budget{total: limit / 8 * 5, perTenant: limit / 2, small: limit / 64, limit: limit, byTenant: map[string]int64{}}
}

// Process returns the budget of this process. It shrinks as the process holds more other data.
var Process = sync.OnceValue(func() *Budget {
	b := NewBudget(int64(cmp.Or(Limit(), assumedLimit)))
	if limit := HeapLimit(); limit > 0 {
		b.heap = &heap{limit: limit, size: heapSize, collect: runtime.GC}
	}
	return b
})

// Limit returns the size to which the heap may grow.
func (b *Budget) Limit() int64 {
	if b.heap != nil {
		return b.heap.limit
	}
	return b.limit
}

// Slack returns how much a change that stays in memory may take however full the heap is. It is far
// less than for a request, because such changes add up.
func (b *Budget) Slack() int64 { return b.limit / 1024 }

// Free returns how much one tenant can take now for a change that stays in memory. It reserves nothing.
// want is what the caller needs, and spares it a garbage collection if that much is free.
func (b *Budget) Free(want int64) int64 {
	if want <= b.Slack() {
		return b.Slack()
	}
	total := b.total
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.heap != nil {
		b.measure(min(want, b.perTenant) + b.used)
		total = min(total, b.heap.capacity(b.held))
	}
	return max(b.Slack(), min(b.perTenant, total-b.used))
}

// Reservation is the memory of one request. It grows as the input arrives, so a stalled upload
// holds only what it has sent. It is safe for concurrent use.
type Reservation struct {
	budget *Budget
	tenant string

	// Guarded by budget.mu.
	size       int64
	measuredAt int64 // size when the heap was last measured
}

// Reserve returns an empty reservation. The caller must release it.
func (b *Budget) Reserve(tenant string) *Reservation { return &Reservation{budget: b, tenant: tenant} }

type contextKey struct{}

// Attach returns a context through which later stages of the request can grow r.
func (r *Reservation) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, r)
}

// Grow grows the reservation that is attached to ctx, if there is one.
func Grow(ctx context.Context, n int64) error {
	if r, ok := ctx.Value(contextKey{}).(*Reservation); ok {
		return r.Grow(n)
	}
	return nil
}

// Grow adds n bytes, or returns ErrBusy or a *TooLargeError. It never waits for other requests,
// because requests that wait while they hold memory could block each other. A failure releases the
// reservation, so that of several competing requests, one continues.
func (r *Reservation) Grow(n int64) (err error) {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	total := b.total
	if size := r.size + n; b.heap != nil && size > b.small {
		if size > 2*r.measuredAt { // measuring can cost a garbage collection
			r.measuredAt = size
			b.measure(b.total)
		}
		total = max(b.small, min(total, b.heap.capacity(b.held)))
	}
	switch most := min(b.perTenant, total); {
	case n <= 0:
	case r.size+n > most:
		n, err = -r.size, &TooLargeError{most}
	case b.used+n > total, b.byTenant[r.tenant]+n > b.perTenant:
		n, err = -r.size, ErrBusy
	}
	r.add(n)
	return err
}

// measure updates b.held. b.mu is held, and is released during the measurement.
func (b *Budget) measure(want int64) {
	b.mu.Unlock()
	size := b.heap.measure(want)
	b.mu.Lock()
	if b.used <= b.small {
		b.held = size
		return
	}
	// Requests in flight own an unknown part of the heap, but no more than they have reserved.
	b.held = min(max(b.held, size-b.used), size)
}

// add changes the size. budget.mu is held.
func (r *Reservation) add(n int64) {
	b := r.budget
	r.size += n
	b.used += n
	if b.byTenant[r.tenant] += n; b.byTenant[r.tenant] == 0 {
		delete(b.byTenant, r.tenant)
	}
}

// Release frees the reservation. It may be called more than once.
func (r *Reservation) Release() {
	r.budget.mu.Lock()
	defer r.budget.mu.Unlock()
	r.add(-r.size)
}

// textCopies is how many copies of a record's text, including garbage, can exist at once.
const textCopies = 8

// AddRecord grows the reservation by the cost of a record with the given bytes of text.
func (r *Reservation) AddRecord(text int) error { return r.Grow(RecordCost + textCopies*int64(text)) }

package memory

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestOneTenantLeavesCapacityForOthers(t *testing.T) {
	b := NewBudget(800)
	stalled := b.Reserve("a")
	if _, err := io.Copy(io.Discard, stalled.Meter(strings.NewReader(strings.Repeat("x", 500)), 4, 100)); err != nil {
		t.Fatal(err)
	}
	if err := b.Reserve("a").Grow(1); !errors.Is(err, ErrBusy) {
		t.Errorf("beyond the tenant's share: %v", err)
	}
	other := b.Reserve("b")
	if err := other.Grow(100); err != nil {
		t.Errorf("another tenant: %v", err)
	}
	if err := other.Grow(1); !errors.Is(err, ErrBusy) {
		t.Errorf("beyond the total: %v", err)
	}
	if err := b.Reserve("c").Grow(401); !errors.As(err, new(*TooLargeError)) {
		t.Errorf("a request that can never fit: %v", err)
	}
	stalled.Release()
	stalled.Release()
	if b.used != 0 || len(b.byTenant) != 0 {
		t.Errorf("%d bytes of %v remain reserved", b.used, b.byTenant)
	}
}

func TestAdmissionCountsWhatTheProcessHolds(t *testing.T) {
	var live, garbage, collections int64
	b := NewBudget(6400)
	b.heap = &heap{limit: 4000, size: func() int64 { return live + garbage }, collect: func() { garbage = 0; collections++ }}
	alone := func(n int64) error {
		r := b.Reserve("a")
		defer r.Release()
		return r.Grow(n)
	}
	if err := alone(3200); err != nil || collections != 0 {
		t.Errorf("with an empty heap: %v, %d collections", err, collections)
	}
	live = 4100
	if err := alone(100); err != nil || collections != 0 {
		t.Errorf("a small request with a full heap: %v, %d collections", err, collections)
	}
	if err := alone(101); !errors.As(err, new(*TooLargeError)) {
		t.Errorf("a larger request with a full heap: %v", err)
	}
	live, garbage = 100, 3900
	if err := alone(3200); err != nil {
		t.Errorf("with a heap full of garbage: %v", err)
	}

	live = 2500 // leaves capacity for 2000
	first := b.Reserve("a")
	if err := first.Grow(1500); err != nil {
		t.Fatal(err)
	}
	live += 700 // the first request's data, which must not count twice
	if err := b.Reserve("b").Grow(501); !errors.Is(err, ErrBusy) {
		t.Errorf("beyond the free memory, beside another request: %v", err)
	}
	if err := b.Reserve("b").Grow(500); err != nil {
		t.Errorf("within the free memory, beside another request: %v", err)
	}
}

package watch

import (
	"testing"
	"testing/synctest"
)

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestChangedReportsEveryReplacement(t *testing.T) {
	var v Value[int]
	first, second := new(1), new(2)
	empty := v.Changed(nil)
	if v.Load() != nil || isClosed(empty) {
		t.Fatal("the zero value is not an unchanged nil")
	}
	v.Store(first)
	if !isClosed(empty) || isClosed(v.Changed(first)) {
		t.Error("the first value did not replace nil, or counts as replaced itself")
	}
	v.Store(second)
	if v.Load() != second || !isClosed(v.Changed(first)) {
		t.Error("a replacement between Load and Changed was missed")
	}
}

func TestEveryWaiterSeesTheLastValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const waiters, last = 10, 100
		var v Value[int]
		done := make(chan struct{}, waiters)
		for range waiters {
			go func() {
				for seen := v.Load(); seen == nil || *seen != last; seen = v.Load() {
					<-v.Changed(seen)
				}
				done <- struct{}{}
			}()
		}
		for i := range last + 1 {
			v.Store(&i)
		}
		if synctest.Wait(); len(done) != waiters {
			t.Errorf("%d of %d waiters saw the last value", len(done), waiters)
		}
	})
}

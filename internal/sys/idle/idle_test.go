package idle

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimersCoincideAndKeepTheirPeriod(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ start, period, first time.Duration }{
		{300 * ms, 2000 * ms, 2000 * ms},
		{1800 * ms, 1000 * ms, 2000 * ms},
		{1999 * ms, 500 * ms, 2000 * ms},
		{6800 * ms, 5000 * ms, 10_000 * ms},
		{11_500 * ms, time.Hour, time.Hour + 10_000*ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			time.Sleep(c.start)
			for _, want := range []time.Duration{c.first, c.first + c.period} {
				if !Sleep(t.Context(), c.period) || time.Since(began) != want {
					t.Errorf("%+v: woke at %s, want %s", c, time.Since(began), want)
				}
			}
		})
	}
}

func TestReaderIsDueOnceAfterEachEvent(t *testing.T) {
	var d Database
	r := d.NewReader()
	for i, event := range []func(){func() { d.SetAlone(true) }, d.Notify, r.Again} {
		event()
		if first, second := r.Begin(), r.Begin(); !first || second {
			t.Errorf("after event %d: due %t, and then %t", i, first, second)
		}
	}
	shared := d.Shared()
	d.SetAlone(false)
	<-shared
	for _, r := range []*Reader{r, FromContext(t.Context()).NewReader()} {
		if first, second := r.Begin(), r.Begin(); !first || !second {
			t.Error("the reader of a shared database rests")
		}
	}
}

func TestNextWaitsForACommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Database
		d.SetAlone(true)
		r := d.NewReader()
		r.Begin()
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		time.AfterFunc(time.Minute, d.Notify)
		if !r.Next(ctx, time.Second) || time.Since(began) != time.Minute+time.Second {
			t.Errorf("Next ended after %s", time.Since(began))
		}
		if r.Next(ctx, time.Second) {
			t.Error("Next succeeded without a commit")
		}
	})
}

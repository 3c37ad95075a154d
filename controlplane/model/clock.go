package model

import (
	"fmt"
	"sync/atomic"
	"time"
)

// maxReading is the longest round trip for which a reading of the database clock is accurate enough
// to replace the previous one.
const maxReading = time.Second

// Clock reports local time and database time. Node reports received by different processes are
// ordered by database time, so a wrong or adjusted local clock cannot corrupt node status. Until
// the first reading, it assumes that the two clocks agree.
type Clock struct {
	now     func() time.Time
	reading atomic.Pointer[clockReading]
}

// clockReading holds the same instant in local time and database time.
type clockReading struct{ own, database time.Time }

// NewClock returns a Clock that takes local time from now.
func NewClock(now func() time.Time) *Clock { return &Clock{now: now} }

// Now returns the local time.
func (c *Clock) Now() time.Time { return c.now() }

// DatabaseNow returns the database's time.
func (c *Clock) DatabaseNow() time.Time { return c.ToDatabase(c.now()) }

// ToDatabase converts the local time t, using the monotonic clock if t came from time.Now.
func (c *Clock) ToDatabase(t time.Time) time.Time {
	r := c.reading.Load()
	if r == nil {
		return t.UTC()
	}
	return r.database.Add(t.Sub(r.own))
}

// maxSkew is the largest difference between the clocks at which history is deleted by age.
const maxSkew = time.Hour

// CheckSkew returns an error if the database's clock is so far ahead that recent rows may look old.
func (c *Clock) CheckSkew() error {
	if skew := c.DatabaseNow().Sub(c.now()); skew > maxSkew {
		return fmt.Errorf("the database's clock is %s ahead of this machine's; synchronise them", skew.Round(time.Minute))
	}
	return nil
}

// Observe records the database time returned by a query that started at the local time began and
// has just ended. A zero time means that the database uses the local clock.
func (c *Clock) Observe(began, database time.Time) {
	took := c.now().Sub(began)
	if database.IsZero() || took > maxReading && c.reading.Load() != nil {
		return
	}
	c.reading.Store(&clockReading{began.Add(took / 2), database})
}

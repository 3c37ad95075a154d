package control

import (
	"sync/atomic"
	"time"
)

// maxReading is the longest round trip for which a reading of the database clock is accurate enough
// to replace the previous one.
const maxReading = time.Second

// databaseClock converts local time to database time. Node reports received by different processes
// are ordered by database time, so a wrong or adjusted local clock cannot corrupt node status. The
// zero value assumes that the two clocks agree.
type databaseClock struct{ p atomic.Pointer[clockReading] }

// clockReading holds the same instant in local time and database time.
type clockReading struct{ own, database time.Time }

// read records now, the database time returned by a query that ran between the local times asked
// and answered. A zero now means that the database uses the local clock.
func (c *databaseClock) read(asked, answered, now time.Time) {
	took := answered.Sub(asked)
	if now.IsZero() || took > maxReading && c.p.Load() != nil {
		return
	}
	c.p.Store(&clockReading{asked.Add(took / 2), now})
}

// at converts the local time t to database time, using the monotonic clock if t came from time.Now.
func (c *databaseClock) at(t time.Time) time.Time {
	r := c.p.Load()
	if r == nil {
		return t.UTC()
	}
	return r.database.Add(t.Sub(r.own))
}

package wait

import "time"

// firstPause is about the time that a nearby node takes to install a small change.
const firstPause = 4 * time.Millisecond

// Pace returns the pause before the next poll of a wait that started at began. The pause grows with
// the wait, up to limit, so a result is seen at most about a quarter late. For example, polls are 4 ms
// apart at first, 29 ms apart after 100 ms, and 254 ms apart after a second.
func Pace(began time.Time, limit time.Duration) time.Duration {
	waited := max(time.Since(began), 0) // began may come from another machine's clock
	return min(firstPause+waited/4, limit)
}

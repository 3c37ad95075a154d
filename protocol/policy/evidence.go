package policy

import (
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/duration"
)

// maxBake limits the bake time.
const maxBake = 24 * time.Hour

func checkBake(v string) error {
	if d, err := duration.Parse(v); err != nil || d > maxBake || d != 0 && d < time.Second {
		return errors.New("want a duration from 1s to 24h, such as 30m, or 0 for none")
	}
	return nil
}

// BakeTime returns how long a confirmed change is watched, or 0.
func (t Trial) BakeTime() time.Duration {
	d, _ := duration.Parse(t.Bake) // the empty default is 0
	return d
}

// RevertsInconclusive reports whether a trial needs a healthy verdict to be confirmed.
func (t Trial) RevertsInconclusive() bool { return t.OnInconclusive == "revert" }

// RequiresReplay reports whether applies without a confirm window must also pass replay.
func (s Settings) RequiresReplay() bool { return s.RequireReplay == "on" }

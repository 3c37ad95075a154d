package describe

import (
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

// Bake says what a running bake does about harm. until formats the end of a period, as in "until 12:30".
func Bake(b *client.Bake, until func(time.Time) string) string {
	switch {
	case b.RollbackUntil.Equal(b.Until):
		return fmt.Sprintf("nodes watch v%d %s; harm rolls it back, except for any protections", b.Version, until(b.Until))
	case !b.RollbackUntil.IsZero():
		return fmt.Sprintf("nodes watch v%d; harm rolls it back %s, and then only causes a warning", b.Version, until(b.RollbackUntil))
	case time.Now().After(b.Until):
		return fmt.Sprintf("nodes watch v%d while its failures last, and do not roll it back", b.Version)
	}
	return fmt.Sprintf("nodes watch v%d %s; harm causes a warning, and no rollback", b.Version, until(b.Until))
}

// IsTakenBack reports whether a published change has been undone, at least in part.
func IsTakenBack(c *client.Change) bool {
	return c.Undone || (c.Reason != nil && c.Reason.Code == "partly_undone")
}

package authority

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// SkipLostSerials raises the serials in a restored database above any that were announced after its
// backup, and returns the number of zones. No control plane may be using the database.
//
// The step is that of a new epoch, plus the seconds since the serial last rose. So a second restore of
// the same backup also passes the serials that followed the first.
func SkipLostSerials(ctx context.Context, store Store) (zones int, _ error) {
	const year = 365 * 24 * time.Hour
	skip := func(r *zonedns.Row, now time.Time) error {
		age := max(now.Sub(r.Progress.ChangedAt), 0)
		age = min(age, 20*year) // a step of 2^31 would count as a fall (RFC 1982)
		r.Head.Serial += zonedns.GenerationSerial(2, 0) + uint32(age.Seconds())
		return nil
	}
	rows, err := store.OfWorkspace(ctx, "")
	if err != nil {
		return 0, err
	}
	for _, r := range rows {
		if _, err := store.Update(ctx, r.Name, revision(r.Name, zonedns.MaxSize, skip)); err != nil {
			return 0, err
		}
	}
	return len(rows), nil
}

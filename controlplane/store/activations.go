package store

import "context"

// activations implements status.ActivationReader.
type activations struct{ db *DB }

func (s activations) ActivatedBy(ctx context.Context, epoch, generation uint64) (by string, err error) {
	err = s.db.single().row(ctx, `SELECT by FROM edge.activation WHERE epoch = $1 AND generation = $2`, int64(epoch), int64(generation)).Scan(&by)
	return by, during("read the author of an activation", missing(err))
}

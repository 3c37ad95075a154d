package node

import (
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/barrier"
)

// diskReporter is the member's Host and Slots. It tells the control plane when the disk keeps the node
// from voting, because the vote's text cannot show that the change is not the cause.
type diskReporter struct{ *cohort }

func (r diskReporter) Prepare(ctx context.Context, p barrier.Pointer, raw []byte) (barrier.Prepared, error) {
	prepared, err := r.cohort.Prepare(ctx, p, raw)
	r.report(ctx, err)
	return prepared, err
}

func (r diskReporter) Keep(ctx context.Context, d barrier.Digest, raw []byte) error {
	err := r.cohort.Keep(ctx, d, raw)
	r.report(ctx, err)
	return err
}

// report sends the acknowledgement before it returns, so that it arrives before the vote.
func (r diskReporter) report(ctx context.Context, err error) {
	ro := r.voting()
	if _, isDisk := errors.AsType[*diskError](err); !isDisk || ro == nil {
		return
	}
	r.a.work.Lock()
	r.a.report(refusal(err, ro.Version))
	r.a.work.Unlock()
	r.a.sendAck(ctx)
}

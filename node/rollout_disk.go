package node

import (
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/barrier"
)

// diskReporter is the member's Host and Slots. It tells the control plane when the disk keeps the node
// out of a rollout, because neither a vote nor its absence can show that the change is not the cause.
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

func (r diskReporter) Save(ctx context.Context, m barrier.Memory) error {
	err := r.cohort.Save(ctx, m)
	r.report(ctx, err)
	return err
}

// report acknowledges a disk failure once for each rollout. It does so before it returns, so that the
// acknowledgement arrives before a vote.
func (r diskReporter) report(ctx context.Context, err error) {
	if _, isDisk := errors.AsType[*diskError](err); !isDisk {
		return
	}
	why := refusal(err, 0)
	if v := r.view.Load(); v != nil && v.Rollout != nil && v.Rollout.Open() {
		why.Version = v.Rollout.Version
	}
	last := r.a.Status().LastError
	reported := last != nil && last.Code == why.Code && (why.Version == 0 || why.Version == last.Version)
	if reported {
		return
	}
	r.a.work.Lock()
	r.a.report(why)
	r.a.work.Unlock()
	r.a.sendAck(ctx)
}

package publish

import (
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/zone"
)

// A Scheduler decides when a request reaches the pipeline. It is a Queue, unless the store cannot hold
// changes.
type Scheduler interface {
	// Run publishes waiting changes until ctx is done. It looks for them after each call of Wake.
	Run(ctx context.Context)
	Wake()
	// Empty reports whether Run found no open change when it last looked.
	Empty() bool

	// route returns the part of a route that the scheduler offers.
	route(wanted route) route
	// begin waits until a request may build, and returns the function that ends its work. A request
	// that publishes the whole platform excludes other publishers. An emergency does not wait for
	// other builds.
	begin(ctx context.Context, p model.Principal, wholePlatform, emergency bool) (done func(), err error)
	freeze(ctx context.Context) (change.Freeze, error)

	// Submit publishes c, or leaves it waiting, and returns its state. If the request was made before,
	// the result is the change of that attempt, which has another ID.
	Submit(ctx context.Context, c *change.Change, request model.Replay) (*change.Change, error)
	// SubmitAutomatic is like Submit for changes of the control plane itself. It leaves out those for
	// which there is no room.
	SubmitAutomatic(ctx context.Context, changes []*change.Change) error
	// rejoin follows the change that an earlier attempt of a request made. It returns nil if there is
	// none, and ErrKeyReused if the key belongs to another request.
	rejoin(ctx context.Context, request model.Replay) (*change.Change, error)

	// recent returns the newest changes that match f.
	recent(ctx context.Context, f change.Filter) ([]*change.Change, error)
	// loadContent sets the content of a stored change.
	loadContent(ctx context.Context, c *change.Change) error
	// BusyZones returns the zones that have an unfinished change.
	BusyZones(ctx context.Context) (map[zone.ID]bool, error)
	// spare makes the changes of a rollout wait again when it is ended, unless one of their zones is
	// being undone.
	spare(ctx context.Context, open *barrier.Rollout, undone func(change.ZoneRef) bool) error
	// overtake makes d end the unfinished changes that would overwrite it, and lists them in its plan.
	overtake(ctx context.Context, d *draft) error
}

// A route is the way by which a request reaches the pipeline. With the zero value, the request
// publishes its own version at once or fails.
type route struct {
	merge bool // its zones are merged into the live version at its turn
	wait  bool // it may wait for a rollout or a freeze to end
	safe  bool // it takes the safe path, whose trial needs the stored change
}

// takeSlot is the part of Scheduler.begin that waits for a build slot.
func takeSlot(ctx context.Context, b *build.Builder, p model.Principal, emergency bool) (done func(), err error) {
	if emergency {
		return func() {}, nil
	}
	return b.BuildSlotFor(ctx, p)
}

// immediate is the Scheduler for a store without a queue. Nothing waits in it, so it knows of no
// changes and cannot be frozen.
type immediate struct {
	builder  *build.Builder
	merger   *merger
	rollouts *rollout.Rollouts
}

func (immediate) Run(context.Context) {}

func (immediate) Wake() {}

func (immediate) Empty() bool { return true }

func (immediate) route(route) route { return route{} }

func (s immediate) begin(ctx context.Context, p model.Principal, _, emergency bool) (func(), error) {
	return takeSlot(ctx, s.builder, p, emergency)
}

func (immediate) freeze(context.Context) (change.Freeze, error) { return change.Freeze{}, nil }

func (s immediate) Submit(ctx context.Context, c *change.Change, _ model.Replay) (*change.Change, error) {
	return c, s.SubmitAutomatic(ctx, []*change.Change{c})
}

// SubmitAutomatic leaves the changes queued in memory if they cannot be published now. The control plane
// submits them again later.
func (s immediate) SubmitAutomatic(ctx context.Context, changes []*change.Change) error {
	open, _, err := s.rollouts.InProgress(ctx)
	if err != nil || open != nil {
		return err
	}
	a, err := s.merger.prepare(ctx, &choice{batch: changes})
	if err == nil && a.merged != nil {
		err = s.merger.publish(ctx, a, nil)
	}
	if errors.Is(err, model.ErrConflict) || errors.Is(err, model.ErrRolloutOpen) {
		return nil
	}
	return err
}

func (immediate) rejoin(context.Context, model.Replay) (*change.Change, error) { return nil, nil }

func (immediate) loadContent(context.Context, *change.Change) error { return nil }

func (immediate) recent(context.Context, change.Filter) ([]*change.Change, error) { return nil, nil }

func (immediate) BusyZones(context.Context) (map[zone.ID]bool, error) { return nil, nil }

func (immediate) spare(context.Context, *barrier.Rollout, func(change.ZoneRef) bool) error {
	return nil
}

func (immediate) overtake(context.Context, *draft) error { return nil }

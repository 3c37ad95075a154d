package publish

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// CommitThrough returns a queue that passes each of its versions to front, so that a program that
// wraps its store sees or refuses them as it does any other version.
//
// The queue's own Committer travels inside the request, because a version and its changes must be
// stored in one transaction. The store behind front finds it with [model.QueuedPublish] or
// [QueuedProposal].
func CommitThrough(queue QueueStore, front Committer) QueueStore {
	return relayedQueue{QueueStore: queue, front: front}
}

type relayedQueue struct {
	QueueStore
	front Committer
}

func (q relayedQueue) Committer(changes []*change.Change) Committer {
	return relay{front: q.front, queue: q.QueueStore.Committer(changes)}
}

type relay struct {
	front, queue Committer
}

func (r relay) Publish(ctx context.Context, p model.Publication) error {
	return r.front.Publish(ctx, model.WithQueuedPublish(p, r.queue.Publish))
}

func (r relay) ProposeRollout(ctx context.Context, n NewRollout) (barrier.Rollout, error) {
	n.queue = r.queue
	return r.front.ProposeRollout(ctx, n)
}

// QueuedProposal returns the Committer that stores n together with its queued changes, or nil if n
// did not come through [CommitThrough]. It is not a method, because package control exports
// the type.
func QueuedProposal(n NewRollout) Committer { return n.queue }

package controlplane

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
)

// CommitThrough returns a queue that passes each of its versions to front, so that a program that
// wraps its store sees or refuses them as it does any other version.
//
// The queue's own Committer travels inside the request, because a version and its changes must be
// stored in one transaction. The store behind front finds it with [model.QueuedPublish] or
// [rollout.QueuedProposal].
func CommitThrough(queue QueueStore, front rollout.Committer) QueueStore {
	return relayedQueue{QueueStore: queue, front: front}
}

type relayedQueue struct {
	QueueStore
	front rollout.Committer
}

func (q relayedQueue) Committer(changes []*change.Change) rollout.Committer {
	return relay{front: q.front, queue: q.QueueStore.Committer(changes)}
}

type relay struct {
	front, queue rollout.Committer
}

func (r relay) Publish(ctx context.Context, p model.Publication) error {
	return r.front.Publish(ctx, model.WithQueuedPublish(p, r.queue.Publish))
}

func (r relay) ProposeRollout(ctx context.Context, n rollout.NewRollout) (barrier.Rollout, error) {
	return r.front.ProposeRollout(ctx, rollout.WithQueuedProposal(n, r.queue))
}

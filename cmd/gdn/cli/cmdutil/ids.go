package cmdutil

import (
	"context"
	"errors"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

// CompleteID returns the ID of the only item that starts with prefix. Any other text is returned as it is,
// so that the request which uses it reports the error. list is called only for a possible prefix.
func CompleteID[T any](noun, prefix string, list func() ([]T, error), idOf func(T) string) (string, error) {
	if first, last, valid := shortid.Range(prefix); !valid || first == last {
		return prefix, nil
	}
	items, err := list()
	if err != nil {
		return "", err
	}
	var matches []string
	for _, item := range items {
		if id := idOf(item); strings.HasPrefix(id, strings.ToLower(prefix)) {
			matches = append(matches, id)
		}
	}
	switch len(matches) {
	case 0:
		return prefix, nil
	case 1:
		return matches[0], nil
	}
	return "", errors.New(shortid.Ambiguity(noun, prefix, matches))
}

// maxSearchedRollouts limits how far back a prefix can name a rollout.
const maxSearchedRollouts = 1000

// RolloutID returns the ID that the optional argument names, which defaults to the newest rollout.
func RolloutID(ctx context.Context, c *client.Client, args []string) (string, error) {
	if len(args) == 0 {
		return client.CurrentRollout, nil
	}
	list := func() ([]client.Rollout, error) { return Collect(ctx, maxSearchedRollouts, c.Rollouts) }
	return CompleteID("rollout", args[0], list, func(r client.Rollout) string { return r.ID })
}

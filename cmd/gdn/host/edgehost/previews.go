package edgehost

import (
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// previewSource downloads previews as deltas against the served snapshot.
type previewSource struct {
	*api.NodeClient
	e *Edge
}

// Preview implements node.PreviewSource.
func (s previewSource) Preview(ctx context.Context, id string) (string, error) {
	delta, err := s.PreviewDelta(ctx, id)
	if err != nil {
		return "", err
	}
	signed, err := seal.ExpandPreview(delta, s.e.cfg.PublicKeys, s.served)
	if err != nil { // usually the node has yet to install the last change of the same zone
		s.e.cfg.Logger.Debug("requesting the full preview", "preview", id, "error", err)
		return s.NodeClient.Preview(ctx, id)
	}
	return signed, nil
}

func (s previewSource) served(uint64) (*snapshot.Snapshot, error) {
	view := s.e.live.Load()
	if view == nil {
		return nil, errors.New("the node has no configuration yet")
	}
	return view.Snapshot(), nil
}

package fleettest_test

import (
	"context"
	"crypto/sha512"
	"fmt"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

func TestPreviewOfALargeZoneIsADelta(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f, ctx := startFleet(t, 1), t.Context()
		f.Edit("www A 192.0.2.1")
		list := zone.List{Kind: zone.ListString}
		for i := range 1000 {
			list.Items = append(list.Items, fmt.Sprintf("%x", sha512.Sum512(fmt.Append(nil, i))))
		}
		_, _, err := f.API.PutList(ctx, "example.com", "large", list, client.WriteOptions{})
		f.Must(nil, err)
		f.Publish()

		// This node only downloads, both as this release does and as earlier ones do.
		token, err := f.API.CreateNode(ctx, client.NewNode{Name: "reader"})
		f.Must(token, err)
		reader, err := api.NewNodeClient(f.URL, token.Secret, f.HTTP)
		f.Must(reader, err)
		f.Must(nil, reader.Ack(ctx, node.Ack{Boot: fmt.Sprintf("%032d", 1), Build: &node.Build{Features: feature.Names()}}))
		var delta, full string
		read := func(ctx context.Context) error {
			pending, err := reader.PendingPreviews(ctx, "", 30*time.Second)
			if err != nil || len(pending.IDs) != 1 {
				return fmt.Errorf("got previews %v, %w", pending.IDs, err)
			}
			if delta, err = reader.PreviewDelta(ctx, pending.IDs[0]); err != nil {
				return err
			}
			full, err = reader.Preview(ctx, pending.IDs[0])
			return err
		}
		done := make(chan error)
		go func() { done <- read(ctx) }()

		f.Edit("www A 192.0.2.1", "new TXT x")
		plan, err := f.API.PlanImpact(ctx, client.PlanOptions{})
		f.Must(plan, err)
		f.Must(nil, <-done)
		if len(delta) > 4000 || len(full) < 128_000 || plan.Impact.Nodes != 1 {
			t.Errorf("the delta has %d bytes and the preview %d; the impact is %+v", len(delta), len(full), plan.Impact)
		}
	})
}

package session

import (
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

func TestDecodedZoneFollowsOnlyItsOwnDraft(t *testing.T) {
	const blue, green = "192.0.2.1:80", "192.0.2.2:80"
	poolAt := func(address string) []byte { return []byte(`{"origins":[{"name":"a","address":"` + address + `"}]}`) }
	live := &Live{Zone: gitops.NewZone(zone.MustName("example.com")), Published: true}
	live.Objects[gitops.ObjectKey{Kind: kinds.Pool.Kind, Name: "web"}] = poolAt(blue)
	d := &Draft{ctx: t.Context(), zone: &Zone{live: live}}
	wantOrigin := func(of func() (*Live, error), want string) {
		t.Helper()
		content, err := of()
		if err != nil {
			t.Fatal(err)
		}
		z, err := content.Config()
		if err != nil {
			t.Fatal(err)
		}
		if origins := z.Pools.At("web").Origins; len(origins) != 1 || origins[0].Address != want {
			t.Errorf("the pool has %v, want %s", origins, want)
		}
		z.Pools.Delete("web") // no later copy may show this
	}
	published := func() (*Live, error) { return live, nil }

	wantOrigin(published, blue)
	wantOrigin(d.Live, blue)
	d.ops = append(d.ops, client.Operation{Op: "set", Kind: kinds.Pool.ID, Name: "web", Value: poolAt(green)})
	wantOrigin(d.Live, green)
	wantOrigin(published, blue)
}

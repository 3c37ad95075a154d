package api_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

func TestFeatureThatANodeLacksIsNotPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		p.publish("first")
		report := func(features []string) {
			build := &nodeproto.Build{Version: "stub", Features: features}
			p.must(p.nodeClient("node").Ack(t.Context(), nodeproto.Ack{Boot: strings.Repeat("a", 32), Build: build}))
		}
		const apply = `POST /v1/config/apply {"accept_disruption":true}`
		p.put(200, "/v1/zones/example.com/settings", `"http3":true`)

		report(slices.DeleteFunc(feature.Names(), func(name string) bool { return name == "http3" }))
		p.expect("operator", apply, 422, "feature_unsupported", "http3")

		report(feature.Names())
		p.expect("operator", apply, 200, `"applied":true`)
	})
}

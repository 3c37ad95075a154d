package fleettest_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// variableZone has two variables in each line, which belong to one object.
const variableZone = `rulesets: {custom: [{expression: 'http.path == "/a%d"', action: block}, {expression: 'http.path == "/b%d"', action: block}]}
records: {db: {A: [192.0.2.1%d, 192.0.2.2%d]}}
lists: {words: {kind: string, items: [a%d, b%d]}}
cache_policy: {default_ttl: 1%dm, max_ttl: 1%dh}
settings: {hsts: 1%dh, soa: {retry: 90%d}}
load_balancers: {spare: {pools: [spare], body_limit: 1%dKiB, headers: {response: {X-Team: t%d}}}}
pools: {spare: {max_requests: 10%d, origins: [{name: a, address: 'ORIGIN', weight: 1%d}]}}
`

type variables [14]int

// TestFeaturesAgreeOnTheStateOfAChange publishes random pairs of changes. The first sets a variable, and
// the second gives that edit one of the four states.
func TestFeaturesAgreeOnTheStateOfAChange(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, state := range []zonediff.State{zonediff.Live, zonediff.Reversed, zonediff.Replaced, zonediff.Unclear} {
		objects := len(variables{}) / 2
		if state == zonediff.Unclear { // only a rule can be
			objects = 1
		}
		for object := range objects {
			var first, second variables
			edited := 2*object + random.IntN(2)
			first[edited] = 1
			for i := range second {
				second[i] = random.IntN(3)
			}
			second[edited^1] = 2 // the object's other variable
			second[edited] = map[zonediff.State]int{zonediff.Live: 1, zonediff.Replaced: 2, zonediff.Unclear: 11}[state]
			t.Run(fmt.Sprint(state, " ", edited), func(t *testing.T) {
				simulate(t, func(t *testing.T) { checkAgreement(t, first, second, edited, state) })
			})
		}
	}
}

func checkAgreement(t *testing.T, first, second variables, edited int, state zonediff.State) {
	r, ctx := repository{fleet: startFleet(t, 2), dir: t.TempDir()}, t.Context()
	format := strings.Replace(variableZone, "ORIGIN", r.Origin("page"), 1)
	save := func(v variables) {
		var values []any
		for _, n := range v {
			values = append(values, n)
		}
		r.write(rig.Zone, fmt.Sprintf(format, values...))
		r.sync(exitGood, "--prune", "--yes-delete")
	}
	save(variables{})
	r.Publish()
	r.reports(map[string]any{"cohort": true, "stale": false})
	save(first)
	r.gdn(exitGood, "apply", "--accept-disruption", "--wait", "--coordinated", "--confirm-window=1m", "--soak=1s", "--bake=30m")
	rollout := r.Rollout(client.CurrentRollout).ID
	elapse(5 * time.Second)
	r.Must(r.Nodes[1].Hold(ctx, node.HoldRequest{}))
	save(second)
	r.gdn(exitGood, "apply", "--accept-disruption")
	elapse(5 * time.Second)

	if bake := r.Rollout(rollout).Evidence.Bake.State; (bake == "watching") != state.Remains() {
		t.Errorf("the bake is %s", bake)
	}
	if presence := r.presenceOf("edge-2"); (presence == "held") != state.Remains() {
		t.Errorf("the node is %s", presence)
	}
	history, err := r.API.Timeline(ctx, client.TimelineOptions{Zone: rig.Zone})
	r.Must(history, err)
	if entry := history.Items[1]; entry.Undone != (state == zonediff.Reversed) {
		t.Errorf("the history has %+v", entry)
	}
	switch state {
	case zonediff.Reversed:
		r.prints([]string{"undo", "v2"}, "already been undone")
	case zonediff.Replaced, zonediff.Unclear:
		r.rejects([]string{"undo", "v2"}, "because v3")
	case zonediff.Live:
		r.gdn(exitGood, "undo", "v2")
		r.wantNoDraft()
		second[edited] = 0
		save(second)
		r.wantNoDraft()
	}
}

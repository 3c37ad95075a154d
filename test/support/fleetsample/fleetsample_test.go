package fleetsample

import (
	"strings"
	"testing"
	"time"
)

// A check that finds nothing proves nothing: each of these logs is wrong in one way, or right.
func TestCheckFindsFaults(t *testing.T) {
	at := func(ms int) time.Time { return time.UnixMilli(1_000_000 + int64(ms)) }
	row := func(ms int, live uint64, rollouts ...Rollout) Database {
		return Database{At: at(ms), Generation: live, Rollouts: rollouts}
	}
	due := at(5000)
	trial := func(state string) Rollout {
		return Rollout{Generation: 2, State: state, Window: 1000, Due: &due}
	}
	one := func(ms int, row Database, nodes ...Node) Sample {
		row.At = at(ms)
		return Sample{Before: row, After: row, Nodes: nodes}
	}
	n := func(generation uint64) Node {
		return Node{Name: "a", Generation: generation, Version: generation}
	}
	away := func(generation uint64) Node { o := n(generation); o.Away = true; return o }
	on, old := row(0, 1, trial("committed")), row(0, 1)
	for _, tt := range []struct {
		name string
		log  []Sample
		want string // empty: nothing is found
	}{
		{"live", []Sample{one(0, old, n(1)), one(1, old, n(1))}, ""},
		{"a trial, confirmed", []Sample{one(0, old, n(1)), one(1, on, n(1)), one(2, on, n(2)), one(3, row(0, 2, trial("confirmed")), n(2))}, ""},
		{"a trial, reverted", []Sample{one(0, on, n(2)), one(1, row(0, 3, trial("reverted")), n(2)), one(2, row(0, 3, trial("reverted")), n(1)), one(3, row(0, 3, trial("reverted")), n(3))}, ""},
		{"taken back by guess", []Sample{one(0, on, n(1)), one(1, on, n(2)), one(6000, on, n(1))}, ""},
		{"before the vote", []Sample{one(0, row(0, 1, trial("staging")), n(2))}, "which is staging"},
		{"of an aborted rollout", []Sample{one(0, row(0, 1, trial("aborted")), n(2))}, "which is aborted"},
		{"unheard of", []Sample{one(0, old, n(7))}, "never was live"},
		{"a trial kept after the revert", []Sample{one(0, on, n(2)), one(9000, row(0, 3, trial("reverted")), n(2))}, "on trial until"},
		{"a trial kept beyond its time", []Sample{one(0, on, n(2)), one(20_000, on, n(2))}, "time was over"},
		{"a trial kept beyond its time, cut off", []Sample{one(0, on, n(2)), one(20_000, row(0, 3, trial("reverted")), away(2))}, "on trial until"},
		{"left behind", []Sample{one(0, old, n(1)), one(9000, row(0, 3), n(1))}, "was live"},
		{"left behind, cut off", []Sample{one(0, old, n(1)), one(9000, row(0, 3), away(1))}, ""},
		{"back", []Sample{one(0, old, n(1)), one(1, row(0, 3), n(3)), one(2, row(0, 3), n(1))}, "went back"},
		{"another version", []Sample{one(0, old, n(1), Node{Name: "b", Generation: 1, Version: 9})}, "elsewhere"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			found, _ := Check(tt.log)
			text := strings.Join(found, "\n")
			if (tt.want == "") != (text == "") || !strings.Contains(text, tt.want) {
				t.Errorf("found %q, want %q", text, tt.want)
			}
		})
	}
}

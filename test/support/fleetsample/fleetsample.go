// Package fleetsample checks that the nodes of a fleet served only what its rollouts allowed.
package fleetsample

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// catchUp is how long after a decision a connected node may still serve the previous generation.
// Safety does not depend on it. It is generous, because real fleets share a busy machine.
const catchUp = 8 * time.Second

// Sample reads the database, then every node, then the database again. Whatever a node serves was
// therefore decided before the second read.
type Sample struct {
	Before Database `json:"before"`
	Nodes  []Node   `json:"nodes"`
	After  Database `json:"after"`
}

// Node is what one node serves.
type Node struct {
	Name       string `json:"name"`
	Generation uint64 `json:"generation,omitempty"` // 0 if it did not respond or serves nothing
	Version    uint64 `json:"version,omitempty"`
	Downs      int64  `json:"downs,omitempty"` // counts stops and starts; odd while it is down
	Away       bool   `json:"away,omitempty"`  // disconnected from the control plane
	TakenBack  string `json:"taken_back,omitempty"`
	Pending    bool   `json:"pending,omitempty"`
	Error      string `json:"error,omitempty"`
}

// Database is the control plane's state at one time.
type Database struct {
	At         time.Time `json:"at"`
	Generation uint64    `json:"live"`
	Version    uint64    `json:"version"`
	Committed  uint64    `json:"committed"`
	Rollouts   []Rollout `json:"rollouts"` // the newest two, newest first
}

// Rollout is the stored state of a rollout.
type Rollout struct {
	ID         string     `json:"id"`
	Generation uint64     `json:"generation"`
	Version    uint64     `json:"version"`
	State      string     `json:"state"`
	Window     int64      `json:"window_ms"`
	Due        *time.Time `json:"due,omitempty"` // the end of the confirm window and its grace
	Reason     string     `json:"reason,omitempty"`
}

// Open reports whether the rollout has not ended.
func (r Rollout) Open() bool {
	return r.State == "proposed" || r.State == "staging" || r.OnTrial()
}

// OnTrial reports whether the rollout has committed and awaits confirmation.
func (r Rollout) OnTrial() bool { return r.State == "committed" && r.Window > 0 }

// Check lists the samples in which a node broke one of these rules. It also returns the longest time
// for which a connected node lagged behind a decision.
//
//   - What is live is allowed to everybody.
//   - A rollout's generation is allowed once it is committed, never before, and never after it was aborted.
//   - After a decision what was served before it is allowed for catchUp, to nodes that are cut off for as long as they are; but a
//     trial that was not confirmed, to nobody longer than catchUp after D and the grace.
//   - A generation has one version, wherever it is served. No node goes back, unless from a trial to what is live or was before it, or
//     as a new process.
func Check(samples []Sample) (found []string, worst time.Duration) {
	var (
		wasLive  = map[uint64]time.Time{} // generations that were live, and when that was last seen
		reverted = map[uint64]time.Time{} // generations that were on trial, and when they were last seen to be
		versions = map[uint64]uint64{}    // of generations
		last     = map[string]Node{}
		trials   = map[uint64]bool{}
	)
	report := func(i int, format string, a ...any) {
		line, _ := json.Marshal(samples[i])
		var before []byte
		if i > 0 {
			before, _ = json.Marshal(samples[i-1])
		}
		found = append(found, fmt.Sprintf("sample %d: %s\nbefore it %s\nit is     %s", i, fmt.Sprintf(format, a...), before, line))
	}
	for i, s := range samples {
		wasLive[s.Before.Generation] = s.Before.At
		wasLive[s.After.Generation] = s.After.At
		states := map[uint64]Rollout{} // as the second look has them
		for _, r := range s.After.Rollouts {
			states[r.Generation] = r
			if r.OnTrial() || r.State == "committed" {
				trials[r.Generation] = true
			}
		}
		for _, row := range []Database{s.Before, s.After} {
			for _, r := range row.Rollouts {
				if r.OnTrial() {
					reverted[r.Generation] = row.At
				}
			}
		}
		for _, n := range s.Nodes {
			if n.Generation == 0 {
				continue
			}
			g := n.Generation
			if v, known := versions[g]; known && v != n.Version {
				report(i, "%s serves generation %d as version %d, and it was version %d elsewhere", n.Name, g, n.Version, v)
			}
			versions[g] = n.Version
			r, proposed := states[g]
			age := func(since map[uint64]time.Time) time.Duration { return s.Before.At.Sub(since[g]) }
			_, live := wasLive[g]
			_, tried := reverted[g]
			switch {
			case proposed && (r.State == "proposed" || r.State == "staging" || r.State == "aborted"):
				report(i, "%s serves generation %d, which is %s", n.Name, g, r.State)
			case g == s.Before.Generation || g == s.After.Generation:
			case proposed && r.OnTrial() && r.Due != nil && s.Before.At.After(r.Due.Add(catchUp)):
				report(i, "%s serves generation %d on trial, whose time was over at %s", n.Name, g, r.Due.Format(time.RFC3339Nano))
			case proposed && r.State != "reverted": // committed or confirmed between the two looks, or on trial
			case live:
				if !n.Away {
					worst = max(worst, age(wasLive))
					if age(wasLive) > catchUp {
						report(i, "%s serves generation %d, which was live %s ago", n.Name, g, age(wasLive))
					}
				}
			case tried:
				if !n.Away {
					worst = max(worst, age(reverted))
				}
				if age(reverted) > catchUp && (!n.Away || r.Due == nil || s.Before.At.After(r.Due.Add(catchUp))) {
					report(i, "%s serves generation %d, which was on trial until %s ago", n.Name, g, age(reverted))
				}
			default:
				report(i, "%s serves generation %d, which never was live or on trial", n.Name, g)
			}
			if before, ok := last[n.Name]; ok && before.Downs == n.Downs && g < before.Generation && !(trials[before.Generation] && live) {
				report(i, "%s went back from generation %d to %d", n.Name, before.Generation, g)
			}
			last[n.Name] = n
		}
	}
	return found, worst
}

// Served maps each generation to the nodes that served it in any sample.
func Served(samples []Sample) map[uint64][]string {
	all := map[uint64]map[string]bool{}
	for _, s := range samples {
		for _, n := range s.Nodes {
			if n.Generation != 0 {
				if all[n.Generation] == nil {
					all[n.Generation] = map[string]bool{}
				}
				all[n.Generation][n.Name] = true
			}
		}
	}
	out := map[uint64][]string{}
	for g, names := range all {
		out[g] = slices.Sorted(maps.Keys(names))
	}
	return out
}

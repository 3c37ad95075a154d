// Package drill tests the safe path by publishing ordinary and harmful changes to a simulated fleet
// under seeded traffic. It has only tests, which "make drills" runs in full.
//
// # Pass rules
//
// In each state, these rules apply to the cases that ran:
//
//   - With -drills.harm=rollback, at least 90% of the harmful changes are refused, reverted or rolled back.
//   - With warn, that floor is 88% with traffic, and 70% after a restart or an idle hour. Cases that
//     did not run count as stopped.
//   - With traffic, a trial itself reverts at least one harmful change, unless ONLY selects cases.
//   - gdn status and the webhook name each of the others, and the offered undo repairs the site. With
//     rollback, that warning comes within 60 s of the third failed visit. No node can see the failures
//     of split sessions, so those must show bake_blind.
//   - Every ordinary change is published, and none is undone.
//   - At most 1 in 25 ordinary changes needs consent although it refuses no visitor.
//   - The median ordinary change prints at most 5 lines. With traffic, at most 1 in 10 prints a
//     warning or caveat.
//
// A drill with traffic must also have the outcome that its case lists. CI runs a few of those. In
// the state neighbours, a colleague edits other parts of the same objects, and another tenant
// publishes. All their edits must survive.
//
// # Unrelated events
//
// The cases that ONLY=event selects publish a move, a request header or a longer timeout, for
// public and signed-in sites on one node and on three. An event such as a slow spell or a crawler
// then hits both versions. At most 1 in 15 may be undone, and no rollback may make requests fail.
//
// # Many sites
//
// The cases that ONLY=sites selects run on three nodes, in a zone of 30 sites with visitors. Colleagues'
// edits share a version, or another site has a scanner or an outage. Each case has its own expectations.
//
// # Flags
//
//	-v                 print the reason for each refusal and rollback
//	-drills.seed=N     select other traffic and neighbours; runs still vary
//	-drills.harm=X     warn, the default, or rollback, which sets the cluster's bake to 30m
//	-drills.bake       watch the whole bake
//	-drills.unguarded  check a new case: without safeguards, exactly the harmful ones fail visits
package drill

// Package traffic records what a node serves, and decides which failures count against a change. It
// holds a bounded sample of requests and queries for replay, counts by host, and each zone's table of
// outcomes. Only the learned lists and the tables leave its memory.
//
// # Terms
//
// A trial serves a change provisionally for some seconds. A bake watches it after its confirmation.
// A kind of request is a host, a method, a first path segment and a form of credentials.
//
// A client is an IPv4 address or an IPv6 /48. It is established if it succeeded before the change, and
// a member of a kind if it has succeeded there with credentials. A witness is a client or a page whose
// earlier success shows that a failed request would have worked. A client's standing rises with each
// success, and falls with each 4xx that is not blamed on the change. One with a low standing, such as
// a scanner, is no witness. If all visitors of a host share at most three addresses, as behind a
// tunnel, their requests are called crowded.
//
// # From a failure to a result
//
// Three sets of rules see each failure. The first two can undo a change that is in its trial or bake.
// The third reports it in the status. Say that a site has moved, and POST /cart now gets 500.
//
//  1. examine (blame.go) counts it for the host. It is blamed if the change handles the request
//     differently and can cause a 500, and if the client or the path is a witness. A move can cause
//     any failure. A shorter timeout can cause only a 504, and a longer one none. These counts find
//     a small rise on a busy host, and only they include slow responses.
//  2. isWitnessed (kinds.go) counts it for its kind, POST /cart with a cookie. That finds a rare kind
//     that fails among busy pages. A few failures are enough here, so a 4xx needs a better witness:
//     a member, or a page that used to work and now fails for everyone. This set and the next also
//     count the unusable responses that package outcomes lists, although their status is good.
//  3. countFailure (runs.go) adds it to the kind's run of recent failures, even outside a bake.
//     A warning undoes nothing, so three failures of one client can be enough. It names the last
//     change that can cause the failure. A lasting 5xx is reported even without such a change.
//
// Package evidence undoes the change if the rate of blamed failures is higher than before. They must
// hit four clients, or three with three failures each, and are otherwise only reported. In a bake they
// must also last for 20 s. A trial counts each crowded request as another client, and a bake does not.
//
// The previous version must also do better at that time, which package probe tests. It repeats failed
// anonymous reads. For a write or a signed-in request it tries the old front page. If that fails too,
// the change stays, and [ShareBlame] keeps warnings from naming it.
//
// # Ignored outcomes
//
// No rule reads a body, so wrong content goes unnoticed. All three sets ignore a refusal by an
// unchanged rule, a client that leaves within the usual wait of its kind, and a dead link (see
// isDeadLink). Such requests leave the change alone.
package traffic

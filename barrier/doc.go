// Package barrier applies a configuration change to every process in a group, or to none.
//
// The group is a cohort, its processes are members, and the configuration is an artefact: up to
// [MaxArtefactBytes] of opaque bytes. Each member validates a proposed artefact and votes. A
// coordinator commits the rollout if all members accept it, and aborts it otherwise. Members then
// apply the change independently, usually within one poll.
//
// With a confirm window, the commit starts a trial. The coordinator confirms the trial once every
// member has reported good health for the whole soak. If a member fails, restarts or stays
// unresponsive, all members revert to the previous artefact.
//
// # Embedding the barrier
//
// The package example shows these steps.
//
//  1. Open a store that all processes share. The subpackages sqlstore (PostgreSQL, SQLite), dynamo,
//     remote (HTTP) and memory each implement [Store], [Leases] and [Artefacts].
//  2. List the members with the store's SetRoster.
//  3. Implement [Host]. With [HostDefaults] and [SwapFunc], only Prepare is required. For trials,
//     add Converged, and set Health.Failed when the change is broken.
//  4. In each process, call [NewMember] and [Member.Run]. Give each member its own directory
//     through the subpackage slotfile, so that it can restart while the store is unreachable.
//     For that, open sqlstore or dynamo with its ConnectLater option.
//  5. Call [NewCoordinator] and [Coordinator.Run] in at least one process. A lease elects one.
//  6. Start a rollout with [Proposer.Propose] and wait for its outcome with [Await].
//
// Serve requests only after the host's first swap, because it has no configuration until then. That
// also applies after a restart: NewMember does not swap, and Run does so in its own time.
//
// [Member.Status] and the subpackage metrics report a member's state. [Rollout.Resolution] gives
// the reason code of an aborted or reverted rollout.
//
// # The first rollout
//
// A newly elected coordinator decides nothing for one lease period, 10 seconds by default. The
// first rollout after a start can take that long. After a coordinator's crash, its lease must first
// expire, so a decision takes about 20 seconds; see [CoordinatorOptions].
//
// Members must join before the proposal, or the rollout aborts. A member joins on its first
// successful poll.
//
// A trial needs an artefact to revert to. Run the first rollout without a window, or call the
// store's Put and AdoptBaseline.
//
// # Stages
//
// A trial can start on a few members first. Give the Proposer [InStages] of a memory or SQL store,
// and set CoordinatorOptions.Stages to that store. Members need no setting, even if they reach the
// store through the subpackage remote. A coordinator without the setting aborts the rollout and
// names the fix. The program in examples/nginx-rollout shows stages with real servers.
//
// # Dependencies
//
// This package and the subpackage memory use only the standard library. Importing sqlstore links
// the drivers of both PostgreSQL and SQLite. To keep them out of the members, let one program serve
// the store through remote.
//
// # Writing a store or a driver
//
// An application needs only the names above, their options and [Proposal]. Skip the rest of the
// package unless you write one of these:
//
//   - A store persists the results of the pure transitions on [Head] and [Stages], and checks itself
//     with the subpackage barriertest. It uses [Row], [View], [Seat], [Ballot] and the Check functions.
//   - A simulator calls the state machines behind Member and Coordinator: [Step] with [Situation],
//     [Local], [Action] and [Result], and [Decide] with [Term] and [Decision].
//
// The protocol is specified in docs/spec/rollout.md.
package barrier

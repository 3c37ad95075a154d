// Package dynamo stores a barrier's row, lease and artefacts in one Amazon DynamoDB table.
//
// # Items
//
// The table's key is (pk, sk), both strings. It needs no index or stream, and several cohorts can
// share it. A cohort's row is stored in the partition "COHORT#cohort":
//
//	sk                                   attributes
//	HEAD                                 format 1, rev, doc: barrier.Head as JSON, durations as "1m30s";
//	                                     cause: the rollout's barrier.Cause, if it has one
//	ROSTER                               rev, members: sorted list
//	REGISTRATION#member                  boot, incarnation, joined
//	EPOCH#generation#rollout             members: sorted list; the generation has 20 digits
//	BALLOT#generation#rollout#member     doc: barrier.Ballot as JSON
//	LEASE                                holder (empty: released), lease_token, lease_ms
//
// Its artefacts are stored in the partition "ARTEFACTS#cohort":
//
//	MANIFEST#digest                      upload, chunks, bytes, since_ms: Unix time of the last Put
//	CHUNK#upload#0000                    body: up to 350 KiB of the artefact
//	UPLOAD#upload                        chunks, since_ms: chunks without a manifest
//
// Every mutable item has a nonce, a random ID of the call that last wrote it.
//
// # Writes
//
// A call reads the items, runs the barrier transition, and writes only if those items are
// unchanged. The condition checks the head's revision and the other items' nonces.
//
// Roster, epoch, Join and Withdraw writes share a transaction with the head. Votes and evidence
// check only their member's registration, so members do not contend for the head. A manifest is
// written after its chunks. HEAD, REGISTRATION and LEASE items are never deleted.
//
// Each write request is sent once. If the response is lost, the call reads again and repeats the
// transition unless it finds its own nonce, up to 8 times. Conflicts are retried up to 60 times.
// Throttled reads and writes are retried until the context's deadline, or for 30s if it has none.
//
// # Reads
//
// Reads are strongly consistent per item, but are not a snapshot of the cohort. The store reads the
// head before and after a row to check that it is unchanged. The result includes all writes
// completed before the call, and may include concurrent votes.
//
// # Time
//
// DynamoDB conditions cannot test the time, so each process uses its own clock. Synchronise all
// clocks to within Options.ClockSkew, for example with NTP.
//
// Checks of deadlines, soak and evidence age allow a safety margin, barrier.Row.Margin, of
// ClockSkew + RequestTimeout. A decision is therefore sent only if it will arrive in time, and a
// deadline shorter than the margin can never be met. Set EvidenceTTL to at least the margin plus
// two poll intervals.
//
// If clocks differ by more than ClockSkew, a Confirm can be late or use expired evidence, and a
// member can revert early, each by up to the excess. One conditional write still decides between
// Confirm and Revert, so members that reach the table agree on the outcome.
//
// Tokens, generations, revisions, votes and the lease do not depend on synchronised clocks. See
// [Store.Acquire] for the effect on the lease.
//
// # Deletion
//
// Propose deletes up to 2,000 epochs and ballots of earlier rollouts, and up to 16 unreferenced
// artefacts whose last Put is older than barrier.ArtefactRetention. It stops after 10 seconds and
// leaves the rest to a later Propose.
//
// DynamoDB TTL is not used, because the newest rollout's items must never expire. A removed
// member's registration (about 150 bytes) is retained to reject delayed calls from its old
// processes.
//
// # Deployment
//
// Use a single region. Open rejects a global table; do not convert the table to one later. The
// store needs the permissions DescribeTable, GetItem, BatchGetItem, Query, PutItem, DeleteItem,
// BatchWriteItem and ConditionCheckItem. Creating the table also needs CreateTable.
// A bridge document in the table needs UpdateItem; docs/operations/bridge.md has a full policy.
package dynamo

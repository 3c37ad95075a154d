// Package failpoint injects crashes and errors between the control plane's storage steps, for
// tests. Without the failpoint build tag, Hit is a no-op.
package failpoint

// A Point is a location between two storage steps where a failure can be injected.
type Point int

// The failpoints, in execution order within each operation. Each comment describes the state at
// that point. A crash rolls back uncommitted changes.
const (
	VersionTaken     Point = iota // uncommitted: version number allocated
	VersionCommitted              // committed: a crash leaves an unused version number

	PublishBegin      // nothing written yet
	PublishAdvanced   // uncommitted: cohort's committed pointer advanced
	PublishGeneration // uncommitted: generation incremented
	PublishInserted   // uncommitted: snapshot inserted
	PublishResealed   // uncommitted: target snapshot re-signed
	PublishReplay     // uncommitted: idempotency record stored
	PublishCleared    // uncommitted: no snapshot is marked live
	PublishMoved      // uncommitted: new snapshot marked live
	PublishActivated  // uncommitted: activation written
	PublishAudited    // uncommitted: all rows written
	PublishCommitted  // committed: response not yet sent

	AheadRecorded  // uncommitted: node's proof written
	AheadCommitted // committed: signing blocked, response not yet sent

	RecoverEpoch     // uncommitted: epoch raised
	RecoverLifted    // uncommitted: signing unblocked
	RecoverVersion   // uncommitted, but PostgreSQL's version sequence stays advanced
	RecoverAudited   // as RecoverVersion, with all rows written
	RecoverCommitted // committed: response not yet sent

	RolloutProposed  // uncommitted: proposal added to the rollout store
	RolloutInserted  // uncommitted: candidate snapshot inserted
	RolloutKept      // uncommitted: rollout details written
	RolloutAudited   // uncommitted: all rows written
	RolloutCommitted // committed: response not yet sent

	DecideBegin       // uncommitted: rollout state changed
	DecideProvisional // uncommitted: trial activation written
	DecidePublished   // uncommitted: live pointer moved
	DecideAudited     // uncommitted: all rows written

	RosterChanged // uncommitted: cohort membership changed

	PurgeNumbered  // uncommitted: sequence number allocated
	PurgeInserted  // uncommitted: purge inserted
	PurgeDropped   // uncommitted: expired purges deleted
	PurgeCommitted // committed: client and nodes not yet notified

	TokenInsert // uncommitted: node written, but not its token

	RecordsRevised  // uncommitted: zone revision incremented
	RecordsDeleted  // uncommitted: old records deleted, new ones not yet inserted
	RecordsInserted // uncommitted: records inserted, count not yet updated
	RecordsAudited  // uncommitted: all rows written
	ObjectRevised   // uncommitted: zone revision incremented, object not yet written

	AuditAppended // uncommitted: any transaction's final audit entry written

	PruneMarked    // uncommitted: versions marked as pruned
	PruneSwept     // uncommitted: chunks and audit entries deleted
	PruneCommitted // committed: response not yet sent

	PayloadMoved     // uncommitted: one payload replaced by chunks
	PayloadCommitted // committed: later versions not yet migrated

	Migrated            // schema created, no operator yet
	BootstrapPlan       // workspace plan created
	BootstrapWorkspace  // workspace created
	BootstrapUser       // user created, without a role
	BootstrapMembership // role granted, no token yet

	FileWritten // temporary file written
	FileSynced  // temporary file synced
	FileCleared // empty SQLite file removed before a restore
	FileLinked  // file linked but not yet durable; temporary file remains
	FileDone    // file complete
	Restored    // PostgreSQL restore complete

	points // number of points
)

// names holds the name of each point, as used in GUARDYN_TEST_FAILPOINT.
var names = [...]string{
	VersionTaken:     "store.version.taken",
	VersionCommitted: "store.version.committed",

	PublishBegin:      "store.publish.begin",
	PublishAdvanced:   "store.publish.advanced",
	PublishGeneration: "store.publish.generation",
	PublishInserted:   "store.publish.inserted",
	PublishResealed:   "store.publish.resealed",
	PublishReplay:     "store.publish.replay",
	PublishCleared:    "store.publish.cleared",
	PublishMoved:      "store.publish.moved",
	PublishActivated:  "store.publish.activated",
	PublishAudited:    "store.publish.audited",
	PublishCommitted:  "store.publish.committed",

	AheadRecorded:  "store.ahead.recorded",
	AheadCommitted: "store.ahead.committed",

	RecoverEpoch:     "store.recover.epoch",
	RecoverLifted:    "store.recover.lifted",
	RecoverVersion:   "store.recover.version",
	RecoverAudited:   "store.recover.audited",
	RecoverCommitted: "store.recover.committed",

	RolloutProposed:  "store.rollout.proposed",
	RolloutInserted:  "store.rollout.inserted",
	RolloutKept:      "store.rollout.kept",
	RolloutAudited:   "store.rollout.audited",
	RolloutCommitted: "store.rollout.committed",

	DecideBegin:       "store.decide.begin",
	DecideProvisional: "store.decide.provisional",
	DecidePublished:   "store.decide.published",
	DecideAudited:     "store.decide.audited",

	RosterChanged: "store.roster.changed",

	PurgeNumbered:  "store.purge.numbered",
	PurgeInserted:  "store.purge.inserted",
	PurgeDropped:   "store.purge.dropped",
	PurgeCommitted: "store.purge.committed",

	TokenInsert: "store.token.insert",

	RecordsRevised:  "store.records.revised",
	RecordsDeleted:  "store.records.deleted",
	RecordsInserted: "store.records.inserted",
	RecordsAudited:  "store.records.audited",
	ObjectRevised:   "store.object.revised",

	AuditAppended: "store.audit.appended",

	PruneMarked:    "store.prune.marked",
	PruneSwept:     "store.prune.swept",
	PruneCommitted: "store.prune.committed",

	PayloadMoved:     "store.payload.moved",
	PayloadCommitted: "store.payload.committed",

	Migrated:            "cli.migrate.migrated",
	BootstrapPlan:       "control.bootstrap.plan",
	BootstrapWorkspace:  "control.bootstrap.workspace",
	BootstrapUser:       "control.bootstrap.user",
	BootstrapMembership: "control.bootstrap.membership",

	FileWritten: "store.file.written",
	FileSynced:  "store.file.synced",
	FileCleared: "store.file.cleared",
	FileLinked:  "store.file.linked",
	FileDone:    "store.file.done",
	Restored:    "store.restore.restored",
}

func (p Point) String() string { return names[p] }

// All returns every point.
func All() []Point {
	all := make([]Point, points)
	for i := range all {
		all[i] = Point(i)
	}
	return all
}

// OfRollouts returns the points that are reached only when the store has a rollout cohort.
func OfRollouts() []Point {
	return []Point{
		PublishAdvanced, RolloutProposed, RolloutInserted, RolloutKept, RolloutAudited, RolloutCommitted,
		DecideBegin, DecideProvisional, DecidePublished, DecideAudited, RosterChanged,
	}
}

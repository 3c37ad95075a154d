//go:build integration

package fleettest_test

import "testing"

// These tests have a variant for each suite. See package suite.

func TestIntegrationChangeSetEditsObjects(t *testing.T) {
	TestChangeSetEditsObjects(t)
}

func TestIntegrationChangeSetLeavesDraftsPending(t *testing.T) {
	TestChangeSetLeavesDraftsPending(t)
}

func TestIntegrationConcurrentChangesAllTakeEffect(t *testing.T) {
	TestConcurrentChangesAllTakeEffect(t)
}

func TestIntegrationControlPlanesCountEachOutcomeOnce(t *testing.T) {
	TestControlPlanesCountEachOutcomeOnce(t)
}

func TestIntegrationFreeze(t *testing.T) {
	TestFreeze(t)
}

func TestIntegrationPurgeReachesEveryNode(t *testing.T) {
	TestPurgeReachesEveryNode(t)
}

func TestIntegrationQueueGivesNobodyNewRights(t *testing.T) {
	TestQueueGivesNobodyNewRights(t)
}

func TestIntegrationRequiredStages(t *testing.T) {
	TestRequiredStages(t)
}

func TestIntegrationRevertKeepsLaterChanges(t *testing.T) {
	TestRevertKeepsLaterChanges(t)
}

func TestIntegrationRollouts(t *testing.T) {
	TestRollouts(t)
}

func TestIntegrationStatusCountsNodesThatServeTheCallersZones(t *testing.T) {
	TestStatusCountsNodesThatServeTheCallersZones(t)
}

func TestIntegrationSyncKeepsAPause(t *testing.T) {
	TestSyncKeepsAPause(t)
}

func TestIntegrationTenantSeesAndAcceptsOnlyItsOwnEffects(t *testing.T) {
	TestTenantSeesAndAcceptsOnlyItsOwnEffects(t)
}

func TestIntegrationTenantsSeeOnlyTheirOwnProblems(t *testing.T) {
	TestTenantsSeeOnlyTheirOwnProblems(t)
}

func TestIntegrationUndrainAndDuplicateToken(t *testing.T) {
	TestUndrainAndDuplicateToken(t)
}

func TestIntegrationUpdateIsAChange(t *testing.T) {
	TestUpdateIsAChange(t)
}

func TestIntegrationCopyOfAnUpdateIsNotAppliedAgain(t *testing.T) {
	TestCopyOfAnUpdateIsNotAppliedAgain(t)
}

func TestIntegrationAnotherSiteIsPublishedWithoutARefusedEdit(t *testing.T) {
	TestAnotherSiteIsPublishedWithoutARefusedEdit(t)
}

func TestIntegrationMergedUpdatesKeepTheirKeys(t *testing.T) {
	TestMergedUpdatesKeepTheirKeys(t)
}

func TestIntegrationFoldChangesNothingForReaders(t *testing.T) {
	TestFoldChangesNothingForReaders(t)
}

func TestIntegrationReviewOfConcurrentWork(t *testing.T) {
	TestReviewOfConcurrentWork(t)
}

func TestIntegrationRenewalOutlastsTheWayBackFromAMistake(t *testing.T) {
	TestRenewalOutlastsTheWayBackFromAMistake(t)
}

func TestIntegrationRollbackKeepsTheUpdateBeforeAnUndoneOne(t *testing.T) {
	TestRollbackKeepsTheUpdateBeforeAnUndoneOne(t)
}

func TestIntegrationRepeatedUpdateRestoresItsKey(t *testing.T) {
	TestRepeatedUpdateRestoresItsKey(t)
}

func TestIntegrationNowLosesNoConcurrentEdit(t *testing.T) {
	TestNowLosesNoConcurrentEdit(t)
}

func TestIntegrationNowLeavesNoEmptyZone(t *testing.T) {
	TestNowLeavesNoEmptyZone(t)
}

func TestIntegrationZoneThatOnlyGitChangesNeedsNoConsent(t *testing.T) {
	TestZoneThatOnlyGitChangesNeedsNoConsent(t)
}

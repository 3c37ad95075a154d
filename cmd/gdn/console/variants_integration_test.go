//go:build integration

package console_test

import "testing"

// These tests run on PostgreSQL too. They use the tables of sessions, links, passkeys and
// identities, which few other tests reach, or several control planes on one database.

func TestIntegrationLinkLeadsToAPasskeyAndRecoversTheAccount(t *testing.T) {
	TestLinkLeadsToAPasskeyAndRecoversTheAccount(t)
}

func TestIntegrationRemovalEndsPersonalSessions(t *testing.T) {
	TestRemovalEndsPersonalSessions(t)
}

func TestIntegrationAdminGetsNoLinkBeyondTheWorkspace(t *testing.T) {
	TestAdminGetsNoLinkBeyondTheWorkspace(t)
}

func TestIntegrationSignInFromAnAdminStaysInTheWorkspace(t *testing.T) {
	TestSignInFromAnAdminStaysInTheWorkspace(t)
}

func TestIntegrationInvitationCodeOpensASecondWorkspace(t *testing.T) {
	TestInvitationCodeOpensASecondWorkspace(t)
}

func TestIntegrationOperatorAddsAPersonAndSwitchesWorkspaces(t *testing.T) {
	TestOperatorAddsAPersonAndSwitchesWorkspaces(t)
}

func TestIntegrationInvalidPasskeyResponsesAreRefused(t *testing.T) {
	TestInvalidPasskeyResponsesAreRefused(t)
}

func TestIntegrationPasskeysAreLimited(t *testing.T) {
	TestPasskeysAreLimited(t)
}

func TestIntegrationSessionsEndOnEveryControlPlane(t *testing.T) {
	TestSessionsEndOnEveryControlPlane(t)
}

func TestIntegrationLinkWorksOnce(t *testing.T) {
	TestLinkWorksOnce(t)
}

func TestIntegrationOIDCRolesFollowGroups(t *testing.T) {
	TestOIDCRolesFollowGroups(t)
}

func TestIntegrationEndedSessionsStayEnded(t *testing.T) {
	TestEndedSessionsStayEnded(t)
}

func TestIntegrationOIDCUnverifiedAddressNeverBecomesOperator(t *testing.T) {
	TestOIDCUnverifiedAddressNeverBecomesOperator(t)
}

func TestIntegrationTrafficIsSummedAcrossControlPlanes(t *testing.T) {
	TestTrafficIsSummedAcrossControlPlanes(t)
}

func TestIntegrationNothingOutlivesARemovalUnlisted(t *testing.T) {
	TestNothingOutlivesARemovalUnlisted(t)
}

func TestIntegrationSecondDeviceAndWorkspaceKeepTheAccount(t *testing.T) {
	TestSecondDeviceAndWorkspaceKeepTheAccount(t)
}

func TestIntegrationRemovalListsWhatThePersonIssued(t *testing.T) {
	TestRemovalListsWhatThePersonIssued(t)
}

func TestIntegrationOneAdminPublishesNoOwnEdit(t *testing.T) {
	TestOneAdminPublishesNoOwnEdit(t)
}

func TestIntegrationReviewIsBoundToItsPlan(t *testing.T) {
	TestReviewIsBoundToItsPlan(t)
}

func TestIntegrationUpdateKeysAndTheSettingNeedASecondPerson(t *testing.T) {
	TestUpdateKeysAndTheSettingNeedASecondPerson(t)
}

func TestIntegrationRolledBackEditKeepsItsEditor(t *testing.T) {
	TestRolledBackEditKeepsItsEditor(t)
}

func TestIntegrationWebhookLinksToPublicationsUndosAndReviews(t *testing.T) {
	TestWebhookLinksToPublicationsUndosAndReviews(t)
}

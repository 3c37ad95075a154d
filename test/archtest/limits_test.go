package archtest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// limit names a constant, its unit (see shown), and the tests that exceed it.
type limit struct {
	source, unit string
	tests        string // directory and names
}

type namedLimit struct {
	name string
	limit
}

// inOrder has the rows of docs/reference/limits.md, named by their first column, in the page's order.
var inOrder = []namedLimit{
	// Adjustable limits.
	{"UDP answer rate per name and /24 or /64", limit{"edge/dns .RateLimit", "n", "edge/dns TestRateLimit TestRateLimitDefault"}},
	{"Client connections, HTTP and HTTPS combined", limit{"edge/web .MaxConnections", "n", "edge/web TestConnectionsOverTheBoundWait"}},
	{"Concurrent requests", limit{"edge/web .MaxRequests", "n", "edge/web TestRequestsOverTheBoundAreShed TestShedStreams"}},
	{"Concurrent requests per zone", limit{"", "", "edge/web TestRequestsOfOneZoneAreBounded TestMostOfTheSlots"}},
	{"Tunnels, such as WebSockets", limit{"edge/web .MaxTunnels", "n", "edge/web TestTunnelLimits"}},
	{"Tunnels per zone", limit{"", "", "edge/web TestTunnelLimits"}},
	{"Request header size", limit{"edge/http1 MaxHead", "b", "edge/web TestHeaderSizeIsAdjustable"}},
	{"Shutdown grace period", limit{"edge/web .Grace", "t", "edge/web TestStopWithTLSConnections"}},
	{"Temporary files per node", limit{"edge/internal/spool DefaultDisk", "b", "edge/web TestFullBufferRefusesOnlyItsZone TestResponseBeyondTheBufferIsWhole"}},
	{"Buffered request body", limit{"", "", "edge/internal/spool TestDeclaredLengthReservesNothing"}},
	{"Zones with per-zone metrics", limit{"edge/perzone Max", "n", "edge/perzone TestSetIsBounded"}},
	{"Concurrent requests per pool", limit{"", "", "edge/web TestHungBackendLeavesRequestsForTheOtherHostsOfItsZone TestPoolMaxRequests"}},
	{"Request body idle timeout", limit{"edge/web .BodyStall", "t", "edge/web TestClientsThatStall"}},
	{"Response write idle timeout", limit{"edge/web .WriteStall", "t", "edge/web TestClientThatTakesNothing TestStreamThatTakesNothingIsReset"}},
	{"Connect timeout and TLS handshake timeout, each", limit{"edge/web .DialTimeout", "t", "edge/web TestOriginErrors"}},
	{"Response header timeout", limit{"edge/web .OriginHeaderTimeout", "t", "edge/web TestOriginErrors TestOriginErrorsOverHTTP2"}},
	{"Request body write idle timeout", limit{"edge/web .WriteStall", "t", "edge/web TestOriginThatTakesNothing"}},
	{"Idle timeout for responses, bidirectional streams and WebSockets", limit{"edge/web .StreamIdleTimeout", "t", "edge/web TestAnswerThatFallsSilent TestStreamsOfBothDirections TestTunnelIdle"}},
	{"Idle origin connection timeout", limit{"edge/web .OriginIdleTimeout", "t", "edge/internal/originclient TestIdleConnectionsAreBounded"}},
	{"Ejection duration", limit{"edge/pool maxEjectionTime", "t", "edge/pool TestEjection"}},
	{"Records", limit{"zone .Records", "n", ceilings}},
	{"Rules in all phases", limit{"zone .Rules", "n", ceilings}},
	{"Lists", limit{"zone .Lists", "n", ceilings}},
	{"Items in all lists", limit{"zone .ListItems", "n", ceilings}},
	{"Pools", limit{"zone .Pools", "n", ceilings}},
	{"Origins in all pools", limit{"zone .Origins", "n", ceilings}},
	{"Load balancers", limit{"zone .LoadBalancers", "n", ceilings}},
	{"TLS hosts", limit{"zone .TLSHosts", "n", ceilings}},
	{"Functions", limit{"zone .Functions", "n", ceilings}},
	{"Function module size", limit{"zone .FunctionSize", "b", ceilings}},
	{"Function memory", limit{"zone .FunctionMemory", "b", ceilings}},
	{"Function timeout", limit{"zone .FunctionTime", "t", ceilings}},
	{"Function output size", limit{"zone .FunctionOutput", "b", ceilings}},
	{"Saved records, rules, list items and origins", limit{"internal/controlplane/edit entryMargin", "n", "cmd/gdn/internal/fleettest TestSavesFarBeyondACeilingAreRefused"}},
	{"Saved lists, pools, load balancers, TLS hosts and functions", limit{"internal/controlplane/edit objectMargin", "n", "cmd/gdn/internal/fleettest TestSavesFarBeyondACeilingAreRefused"}},
	{"Saved function module size", limit{"internal/controlplane/edit moduleMargin", "b", "cmd/gdn/internal/fleettest TestSavesFarBeyondACeilingAreRefused"}},
	{"Request rate per zone", limit{"zone .RequestRate", "n", "edge/web TestRateLimit"}},
	{"Request body size", limit{"zone .RequestBody", "b", "edge/web TestBodyCeiling"}},
	{"Records in an import, and in its zone afterwards", limit{"zone .Records", "n", "test/e2e TestIntegrationLargeImportsAreRefusedWithinMemory"}},
	{"Zones per workspace", limit{"", "", "api TestPublicSuffixesAndZoneCeiling"}},
	{"Zone transfer time", limit{"cmd/gdn/internal/inspect/nameserver maxTransferTime", "t", "cmd/gdn/internal/inspect/nameserver TestTransferTimeouts"}},
	{"Concurrent queries in `gdn zone verify`", limit{"cmd/gdn/internal/inspect/zoneverify maxInFlight", "n", "cmd/gdn/internal/inspect/zoneverify TestConcurrencyIsLimitedAndCancellable"}},
	{"Consecutive failed queries in `gdn zone verify`", limit{"cmd/gdn/internal/inspect/zoneverify maxFailures", "n", "cmd/gdn/internal/inspect/zoneverify TestUnusableServerIsOneError"}},
	{"Records per file in a sync", limit{"internal/config/gitops maxFileRecords", "n", "internal/config/gitops TestRecordLimit"}},
	{"Values or lines per file in `gdn sync`", limit{"internal/config/gitops maxFileValues", "n", "internal/config/gitops TestMemoryLowersTheFileLimit"}},
	{"Memory for one workspace's imports and syncs", limit{"", "", "test/e2e TestIntegrationLargeImportsAreRefusedWithinMemory TestIntegrationStalledUploadsLeaveMemoryForOtherWorkspaces"}},
	{"Memory for all imports and syncs", limit{"", "", "internal/sys/memory TestOneTenantLeavesCapacityForOthers"}},
	{"Memory to publish what zones have gained", limit{"", "", "internal/controlplane TestDraftsBeyondMemoryHoldUpNobodyElse"}},
	{"Memory for all zones", limit{"", "", "internal/controlplane TestPublicationMustFitTheSmallestNode"}},
	// Shares.
	{"A workspace's share of requests, tunnels and other resources", limit{"", "", "edge/web TestWorkspacesShareRequests TestWorkspacesShareTunnels"}},
	{"A workspace's cache space", limit{"", "", "edge/cache TestPopularObjectsDoNotDisplaceAnotherWorkspace"}},
	// DNS.
	{"UDP answer rate per /24 or /56", limit{"edge/dns networkRate", "n", "edge/dns TestNetworkHasATotalRate"}},
	{"UDP query size", limit{"edge/dns readSize", "n", "edge/dns TestMalformed TestBatchCut"}},
	{"UDP answer size", limit{"edge/dns udpSize", "n", "edge/dns TestTruncation TestEDNS"}},
	{"TCP message size", limit{"edge/dns tcpSize", "n", "edge/dns TestTCPLargeQuery FuzzRespond"}},
	{"TCP connections", limit{"edge/dns .MaxConnections", "n", "edge/dns TestTCPCaps"}},
	{"TCP connections per IPv4 address or /64", limit{"edge/dns .MaxConnectionsPerSource", "n", "edge/dns TestTCPCaps"}},
	{"TCP read or write timeout", limit{"edge/dns .IdleTimeout", "t", "edge/dns TestTCPDeadlines TestTCPSlowOctets"}},
	{"TCP connection lifetime", limit{"edge/dns .ConnectionTimeout", "t", "edge/dns TestTCPTotalTime"}},
	{"Alias chain length", limit{"edge/dns maxChain", "n", "edge/dns TestConformance"}},
	{"Names followed to flatten an alias", limit{"edge maxAliasChain", "n", "edge/dns TestFlattening"}},
	{"Different alias targets per zone", limit{"snapshot maxAliasTargets", "n", "snapshot TestBuildProblems"}},
	{"External alias targets per node", limit{"cmd/gdn/internal/alias maxTargets", "n", "cmd/gdn/internal/alias TestTargetsAndAddressesAreBounded"}},
	{"Addresses of an external alias target", limit{"cmd/gdn/internal/alias maxAddresses", "n", "cmd/gdn/internal/alias TestTargetsAndAddressesAreBounded"}},
	{"Age of an alias's answer that cannot be refreshed", limit{"cmd/gdn/internal/alias maxStale", "t", "cmd/gdn/internal/alias TestOutdatedAnswersEnd"}},
	{"Alias resolvers", limit{"cmd/gdn/internal/alias maxServers", "n", "cmd/gdn/internal/alias TestServers"}},
	{"Node addresses", limit{"edge MaxServiceAddresses", "n", "edge TestCompileErrors"}},
	{"NSID length", limit{"edge/dns maxNSID", "b", "edge/dns TestConfigErrors"}},
	{"Clock difference of a TSIG client", limit{"edge/dns maxFudge", "n", "edge/dns TestSignedRequests"}},
	{"Updates in flight", limit{"edge/dns maxUpdates", "n", "edge/dns TestQuotaLeavesRoomForOtherWorkspaces"}},
	{"Updates in flight per zone", limit{"edge/dns maxZoneUpdates", "n", "edge/dns TestUpdatesAreBounded"}},
	{"Updates per node in about 5 minutes", limit{"edge/dns maxRecentUpdates", "n", "edge/dns TestQuotaLeavesRoomForOtherWorkspaces"}},
	{"Updates per node and zone in about 5 minutes", limit{"edge/dns maxRecentZoneUpdates", "n", "edge/dns TestUpdatesAreBounded"}},
	{"Concurrent zone transfers", limit{"edge/dns maxTransfers", "n", "edge/dns TestQuotaLeavesRoomForOtherWorkspaces"}},
	{"Concurrent transfers per zone", limit{"edge/dns maxZoneTransfers", "n", "edge/dns TestStalledTransfersAreBounded"}},
	{"Wait for a transfer to start", limit{"edge/dns transferQueueTimeout", "t", "edge/dns TestStalledTransfersAreBounded"}},
	{"Duration of a transfer", limit{"edge/dns transferTimeout", "t", "edge/dns TestSlowTransferEnds"}},
	// DNSSEC.
	{"New signatures over UDP", limit{"edge/dns udpSignatures", "n", "edge/dns TestFloodInOneZoneDoesNotStarveAnother"}},
	{"New signatures over TCP", limit{"edge/dns tcpSignatures", "n", "edge/dns TestSigningOverTCPWaitsForASecond"}},
	{"New signatures per /24 or /64", limit{"", "", "edge/dns TestSigningIsLimitedPerNetwork"}},
	{"Cached signatures of transfers", limit{"", "", "edge/dns TestSignatureCacheEvictsTheLeastRecentlyUsed"}},
	{"SOA timers of a signed, transferred zone", limit{"", "", "edge/dns TestSecondariesExpireBeforeTheirSignatures"}},
	{"TTL in signed answers and transfers", limit{"", "", "edge/dns TestSignedAnswers"}},
	{"Error of a validator's clock", limit{"", "", "edge/dns TestSignaturesAreReused"}},
	{"Keys of another DNSSEC provider in a zone", limit{"internal/protocol/zonedns MaxProviderKeys", "n", "cmd/gdn/internal/fleettest TestDNSStateIsBounded"}},
	{"Alias targets of a transferred zone", limit{"internal/protocol/zonedns MaxAliases", "n", "cmd/gdn/internal/fleettest TestDNSStateIsBounded"}},
	{"TSIG keys, challenges and alias addresses of a zone", limit{"internal/protocol/zonedns UserSize", "b", "cmd/gdn/internal/fleettest TestDNSStateIsBounded"}},
	// Delegation checks.
	{"Name servers of the platform", limit{"internal/controlplane/edit maxNameServers", "n", "cmd/gdn/internal/fleettest TestNewZonesGetThePlatformsNameServers"}},
	{"Name servers in a checked delegation", limit{"internal/controlplane/delegation maxNames", "n", "internal/controlplane/delegation TestStates"}},
	{"Addresses of the name servers in a checked delegation", limit{"internal/controlplane/delegation maxAddresses", "n", "internal/controlplane/delegation TestStates"}},
	{"Checks per workspace and second", limit{"internal/controlplane/delegation workspaceRate", "n", "internal/controlplane/delegation TestChecksAreLimited"}},
	{"Scheduled checks per second", limit{"internal/controlplane/delegation scheduledRate", "n", "internal/controlplane/delegation TestEachZoneIsCheckedHourly"}},
	// HTTP: clients.
	{"PROXY version 2 payload", limit{"edge/internal/proxyheader maxV2Payload", "b", "edge/internal/proxyheader TestRead"}},
	{"Request header count", limit{"edge/http1 MaxFields", "n", "edge/http1 TestRequests"}},
	{"Request header timeout", limit{"edge/web .HeaderTimeout", "t", "edge/web TestClientsThatStall"}},
	{"Keep-alive timeout", limit{"edge/web .IdleTimeout", "t", "edge/web TestClientsThatStall"}},
	{"Chunk size line length", limit{"edge/http1 MaxChunkLine", "b", "edge/http1 TestRequests"}},
	{"Request trailer size", limit{"edge/http1 maxTrailer", "b", "edge/http1 TestRequests"}},
	{"Unread request body to discard", limit{"edge/http1 maxDrain", "b", "edge/http1 TestBodyThatNobodyReads"}},
	{"Trusted `X-Forwarded-For` addresses", limit{"edge/web maxChain", "n", "edge/web TestChainIsBounded"}},
	{"Guardyn nodes in a request's path", limit{"edge/web maxLoops", "n", "edge/web TestLoopsEnd"}},
	{"TLS handshake timeout", limit{"edge/web .HandshakeTimeout", "t", "edge/web TestHandshakesAreBounded"}},
	{"HTTP/2 streams per connection", limit{"edge/internal/h2server maxStreams", "n", "edge/web TestBoundsOfHTTP2"}},
	{"Initial HTTP/2 window of a stream", limit{"edge/internal/flow BaseWindow", "b", "edge/web TestBoundsOfHTTP2"}},
	{"Grown window of an HTTP/2 or HTTP/3 stream", limit{"edge/internal/flow MaxWindow", "b", "edge/internal/flow TestWindowFollowsTheRate"}},
	{"Growth of all windows of a node", limit{"edge/internal/flow NodeBudget", "b", "edge/internal/flow TestStalledStreamsLeaveWindowsForOthers"}},
	{"Bodies of the HTTP/2 requests that wait on a connection", limit{"edge/internal/h2server maxWaitingBodies", "b", "edge/internal/h2server TestBodiesWithoutAHandlerAreBounded"}},
	{"Decoded headers of all requests on an HTTP/2 connection", limit{"edge/internal/h2server maxHeaderMemory", "b", "edge/internal/h2server TestHeadersCannotExpandWithoutBound"}},
	{"HTTP/2 control frames in a burst", limit{"edge/internal/h2server initialBudget", "n", "edge/internal/h2server TestFloodsAreCutOff TestBusyClientsAreNotCutOff"}},
	{"HTTP/3 streams per connection", limit{"edge/web quicStreams", "n", "edge/web TestHTTP3RequestSizeLimits"}},
	{"Silence of a QUIC client", limit{"edge/web quicSilence", "t", "edge/web TestQUICClientThatVanishesIsDropped"}},
	// HTTP: buffering.
	{"Buffer memory per body", limit{"edge/internal/spool maxBodyMemory", "b", "edge/internal/spool TestBodyUsesMemoryAndThenAnUnnamedFile"}},
	{"Buffer memory per node", limit{"edge/internal/spool maxMemory", "b", "edge/internal/spool TestMemoryIsLimitedAndShared"}},
	{"Free space left on the disk", limit{"edge/internal/spool minFreeDisk", "b", "edge/internal/spool TestFreeSpaceIsLeftOnTheDisk"}},
	{"A workspace's share of buffer memory and disk", limit{"", "", "edge/internal/spool TestMemoryIsLimitedAndShared TestDiskIsLimitedAndShared"}},
	{"Temporary file per response", limit{"edge/internal/spool maxReadAhead", "b", "edge/internal/spool TestFullPipeAdvancesWithItsReader"}},
	// HTTP: origins.
	{"Retries on other origins after a connection failure", limit{"edge/pool MaxRetries", "n", "edge/pool TestNext"}},
	{"Streamed request body kept for a retry", limit{"edge/internal/originclient maxKept", "b", "edge/web TestUnprocessedRequestIsRetried"}},
	{"Window of a stream from a distant HTTP/2 origin", limit{"edge/internal/originclient maxWindow", "b", "edge/web TestWideWindowsOfDistantOriginsStayWithinTheBudget"}},
	{"Idle timeout for half-closed WebSockets", limit{"edge/web .IdleTimeout", "t", "edge/web TestTunnelOfWhichOneSideIsSilentEnds"}},
	{"Response header size", limit{"edge/internal/originclient maxHeaderBytes", "b", "edge/web TestMalformedAnswers"}},
	{"Informational (1xx) responses", limit{"edge/internal/originclient MaxInterim", "n", "edge/web TestMalformedAnswers"}},
	{"NTLM or Negotiate logins per client connection", limit{"edge/internal/originclient MaxPins", "n", "edge/web TestOldestPinIsEvicted"}},
	{"Proxied CNAMEs followed within a zone", limit{"edge/web maxAliases", "n", "edge/web TestProxiedCNAMEUsesOriginOfProxiedTarget"}},
	{"Response header count", limit{"edge/http1 MaxFields", "n", "edge/web TestMalformedAnswers TestAnswersOfManyFields"}},
	{"Response trailer size", limit{"edge/internal/originclient maxHeaderBytes", "b", "edge/web TestTrailersAreBounded"}},
	{"Idle origin connections per HTTP version", limit{"edge/web .MaxIdleOriginConns", "n", "edge/internal/originclient TestIdleConnectionsAreBounded"}},
	{"Idle connections per origin and zone", limit{"edge/web .MaxIdleConnsPerOrigin", "n", "edge/internal/originclient TestIdleConnectionsAreBounded"}},
	{"Addresses of an origin's name, for each of IPv4 and IPv6", limit{"internal/sys/originaddr maxAddresses", "n", "internal/sys/originaddr TestAddressesOfANameAreLimited"}},
	{"Addresses of an origin in one health check", limit{"edge/health addressesAtOnce", "n", "edge/web TestHealthChecksTakeTurnsAmongManyAddresses"}},
	{"Concurrent health checks", limit{"edge/health DefaultWorkers", "n", "edge/health TestWorkers"}},
	{"Health check response body size", limit{"edge/health maxBody", "b", "edge/health TestClient"}},
	{"Down origins listed in a node's status report", limit{"internal/protocol/nodeproto MaxOriginsDown", "n", "cmd/gdn/internal/host/edgehost TestPoolReportIsBounded"}},
	{"Runtime problems in a node's report", limit{"internal/protocol/problem MaxTotal", "n", "internal/protocol/problem TestOneZoneCannotHideAnother TestLargestReportFits"}},
	// Rules, lists, rate limits.
	{"Rate limit keys", limit{"edge/ratelimit DefaultEntries", "n", "edge/ratelimit TestFloodOfNewKeysDoesNotEraseWhoIsAtTheLimit"}},
	{"Expression length in characters", limit{"internal/syntax/expr MaxSource", "n", "internal/syntax/expr TestBounds"}},
	{"Expression syntax tree nodes", limit{"internal/syntax/expr MaxNodes", "n", "internal/syntax/expr TestBounds"}},
	{"Expression nesting depth", limit{"internal/syntax/expr MaxDepth", "n", "internal/syntax/expr TestBounds"}},
	{"Worst-case expression cost", limit{"internal/syntax/expr MaxCost", "n", "internal/syntax/expr TestBounds"}},
	{"Readings of an ambiguous path", limit{"internal/syntax/requesttarget maxReadings", "n", "edge/rules TestAmbiguousTargets"}},
	{"Values of one query parameter that a rule tests", limit{"edge/rules maxOccurrences", "n", "edge/rules TestDecodedReadings"}},
	{"Computed URL length", limit{"edge/rules maxComputedURL", "b", "edge/web TestComputedRedirects"}},
	{"Computed header value length", limit{"edge/rules maxComputedHeader", "b", "edge/web TestComputedHeaders"}},
	{"Forward authentication rules per request", limit{"edge/internal/decision maxAuthRules", "n", "edge/web TestForwardAuthFailsClosed"}},
	{"Body of an authentication denial", limit{"edge/web maxAuthBody", "b", "edge/web TestForwardAuthFailsClosed"}},
	{"Wait for a password check", limit{"edge/internal/password MaxWait", "t", "edge/internal/password TestGuessesCannotSkipTheQueue"}},
	{"Waiting password checks per client and site", limit{"edge/internal/password maxClientChecks", "n", "edge/internal/password TestGuessesCannotSkipTheQueue"}},
	{"Clients of a site that wait for a password check", limit{"edge/internal/password maxSiteChecks", "n", "edge/internal/password TestWrongPasswordsLeaveTheProcessorToOthers"}},
	{"Logged bytes of a user agent or referrer", limit{"edge/web maxLoggedHeader", "n", "edge/web TestAccessLogDetails"}},
	{"Rules per access log record", limit{"edge/web maxLogged", "n", "edge/web TestRulesOfARecordAreBounded"}},
	// Logs, metrics and the admin address.
	{"Access log queue length", limit{"cmd/gdn/internal/host/edgehost accessLogWaiting", "n", "cmd/gdn/internal/host/edgehost TestAccessLogNobodyReads"}},
	{"Access log queue size", limit{"cmd/gdn/internal/host/edgehost accessLogWaitingBytes", "b", "cmd/gdn/internal/host/edgehost TestAccessLogBytes"}},
	{"Queued spans", limit{"internal/sys/telemetry maxQueue", "n", "internal/sys/telemetry TestSendingDoesNotWait"}},
	{"Forwarded `tracestate` size", limit{"edge/web maxTracestate", "b", "edge/web TestTracestate"}},
	{"`tracestate` entries", limit{"edge/web maxStateMembers", "n", "edge/web TestTracestate"}},
	{"Admin response timeout, including profiles", limit{"cmd/gdn/internal/host/edgehost adminWriteTimeout", "t", "cmd/gdn/internal/host/edgehost TestAdminIsBounded"}},
	// The agent.
	{"Allow-lists that a node reports", limit{"internal/protocol/nodeproto maxAllowListBytes", "b", "internal/controlplane/fleet TestLongAllowListsAreNotCompared"}},
	{"Compressed snapshot size", limit{"seal MaxPayload", "b", "api TestNodeClientTransfer"}},
	{"Uncompressed snapshot size", limit{"seal MaxDocument", "b", "seal TestUnpackIsBounded"}},
	{"Minimum download rate", limit{"api transferFloor", "b", "api TestNodeClientTransfer"}},
	{"Identities for decrypting TLS keys", limit{"cmd/gdn/internal/host/edgehost maxIdentities", "n", "cmd/gdn/internal/host/edgehost TestIdentities"}},
	{"Zones probed during a trial", limit{"edge/probe MaxZones", "n", "edge/probe TestBounds"}},
	{"Hosts probed during a trial", limit{"edge/probe MaxHosts", "n", "edge/probe TestBounds"}},
	{"[Affected hosts](safeguards.md#affected-hosts) of one change", limit{"internal/config/affected maxNames", "n", "internal/config/affected TestMoveAffectsOneSiteAmongMany"}},
	{"Changes of one zone and version that have their own affected hosts", limit{"internal/controlplane/change maxToldApart", "n", "internal/controlplane/change TestTooManyChangesShareTheirHosts"}},
	{"URLs compared for one change, in the fleet", limit{"internal/controlplane/rollout maxComparedURLs", "n", "internal/controlplane/rollout TestComparisonsAreBoundedAcrossTheFleet"}},
	{"Files requested from a replaced origin, per zone and node", limit{"edge/internal/safeguard/compare maxZoneFiles", "n", "edge/internal/safeguard/compare TestFilesAreBoundedAndNoScriptIsRequested"}},
	{"URLs compared per zone and node", limit{"edge/internal/safeguard/compare maxZoneURLs", "n", "edge/internal/safeguard/compare TestRequestsAreBounded"}},
	{"Scripts and styles requested per zone and node", limit{"edge/internal/safeguard/runner MaxAssets", "n", "edge/internal/safeguard/compare TestAssetsAreBounded"}},
	{"Pools probed during a trial", limit{"edge/probe MaxPools", "n", "edge/probe TestBounds"}},
	{"Zone checks run during a trial", limit{"edge/probe maxChecks", "n", "edge/probe TestMonitorBounds"}},
	{"Checks per zone", limit{"zone maxChecks", "n", "zone TestChecksAreBounded"}},
	{"Memory for traffic samples", limit{"edge/internal/safeguard/traffic maxSampleMemory", "b", "edge/internal/safeguard/traffic TestSamplesAreBounded"}},
	{"Sampled requests, and queries, per zone", limit{"edge/internal/safeguard/traffic maxZoneSamples", "n", "edge/internal/safeguard/traffic TestSamplesAreFair"}},
	{"Sampled request size", limit{"edge/internal/safeguard/traffic maxSampleSize", "b", "edge/internal/safeguard/traffic TestSamplesAreBounded"}},
	{"Sample age", limit{"edge/internal/safeguard/traffic maxSampleAge", "t", "edge/internal/safeguard/traffic TestSamplesAreBounded"}},
	{"Exemplars per zone", limit{"edge/internal/safeguard/traffic maxZoneExemplars", "n", "edge/internal/safeguard/traffic TestExemplarsAreBounded"}},
	{"Exemplar age", limit{"edge/internal/safeguard/traffic maxExemplarAge", "t", "edge/internal/safeguard/traffic TestExemplarsLastAWeek"}},
	{"Memory for learned entries", limit{"edge/internal/safeguard/traffic MaxLearnedMemory", "b", "edge/internal/safeguard/traffic TestListsAreBounded"}},
	{"Learned requests that worked, per zone", limit{"edge/internal/safeguard/learned maxWorking", "n", "edge/internal/safeguard/traffic TestListsAreBounded"}},
	{"Age of a learned entry", limit{"edge/internal/safeguard/learned MaxAge", "t", "edge/internal/safeguard/traffic TestListsAreStoredAndExpire"}},
	{"Outside targets that are looked up for a change, old and new, per zone", limit{"internal/controlplane/rollout maxZoneLookups", "n", "cmd/gdn/internal/fleettest TestLookupsOfTargetsAreLimited"}},
	{"Replay time", limit{"edge/internal/safeguard/replay timeLimit", "t", "edge/internal/safeguard/replay TestEveryZoneIsReplayedDespiteTheTimeLimit"}},
	{"Replay time for the first 10 requests and queries of all zones", limit{"edge/probe replayTimeout", "t", "edge/probe TestVoteWithoutReplayOfASampledZone"}},
	{"Hosts with their own counters, per zone", limit{"edge/internal/safeguard/traffic maxZoneHosts", "n", "edge/internal/safeguard/traffic TestHostsAreBounded"}},
	{"Hosts with counters", limit{"edge/internal/safeguard/traffic maxHosts", "n", "edge/internal/safeguard/traffic TestHostsAreBounded"}},
	{"Kinds of request in the table of outcomes, per zone", limit{"edge/internal/safeguard/outcomes MaxRows", "n", "edge/internal/safeguard/traffic TestTablesAreBounded"}},
	{"Kinds of request in the tables of outcomes, in all", limit{"edge/internal/safeguard/traffic maxRows", "n", "edge/internal/safeguard/traffic TestTablesAreBounded"}},
	{"Control requests per second for a host on one node, after the first 48", limit{"edge/probe maxControlRate", "n", "edge/probe TestControlRequestsAreBounded"}},
	{"Bakes that survive a restart", limit{"edge/probe maxStoredBakes", "n", "edge/probe TestStoredBakesAreBounded"}},
	{"Stored size of a bake", limit{"edge/probe maxBakeBytes", "b", "edge/probe TestStoredBakesAreBounded"}},
	// The control plane.
	{"API connections", limit{"cmd/gdn/internal/host/controlhost DefaultMaxConns", "n", "cmd/gdn/internal/host/controlhost TestControlBoundsConnections"}},
	{"API HTTP/2 streams per connection", limit{"api maxStreams", "n", "api TestStreamsOfTheAPI"}},
	{"API request header size", limit{"api maxHeaderBytes", "b", "api TestSlowClients"}},
	{"API request header timeout", limit{"api readHeaderTimeout", "t", "api TestSlowClients"}},
	{"API request body timeout", limit{"api readTimeout", "t", "api TestSlowClients"}},
	{"API response timeout", limit{"api writeTimeout", "t", "api TestSlowClients"}},
	{"API keep-alive timeout", limit{"api idleTimeout", "t", "api TestSlowClients"}},
	{"JSON body size", limit{"api MaxBody", "b", "api TestMalformedRequests"}},
	{"List or function upload size", limit{"api MaxLargeBody", "b", "api TestLargeBodiesAreBounded"}},
	{"Zone file size", limit{"internal/controlplane/model MaxImport", "b", "api TestMalformedRequests"}},
	{"`$INCLUDE` directives per import", limit{"internal/config/zoneimport maxIncludes", "n", "internal/config/zoneimport TestLimits"}},
	{"One imported record set", limit{"zone MaxFileEntry", "b", "internal/config/zoneimport TestLimits"}},
	{"Zone transfer size, as a zone file with hexadecimal data", limit{"cmd/gdn/internal/cli/zonecmd maxZoneFile", "b", "cmd/gdn/internal/inspect/nameserver TestTransferFailures"}},
	{"Sync request size", limit{"api maxSyncBody", "b", "api TestSyncLimits"}},
	{"Zones named in a plan, apply or rollback", limit{"internal/controlplane/build MaxScopeZones", "n", "internal/controlplane TestScopeLimits"}},
	{"Earlier versions in one rollback of zones", limit{"internal/controlplane/publish maxRollbackVersions", "n", "internal/controlplane TestScopeLimits"}},
	{"Origins in `gdn site add`", limit{"internal/config/site maxOrigins", "n", "api TestRejectedSiteSavesNothing"}},
	{"Entries in `php_static` and in `php_scripts`, each", limit{"zone maxPHPEntries", "n", "cmd/gdn/internal/fleettest TestPHPOptions"}},
	{"Request headers, response headers and CORS origins of a site or path, each", limit{"zone maxSiteHeaders", "n", "internal/config/site TestFilesAndHeadersAreLimited"}},
	{"Path of a site's directory", limit{"internal/sys/filename MaxDirectory", "n", "internal/config/site TestFilesAndHeadersAreLimited"}},
	{"Time for which a site's previous directory supplies assets", limit{"cmd/gdn/internal/host/releases overlap", "t", "cmd/gdn/internal/host/releases TestTheOverlapIsLimited"}},
	{"Server-side includes of a page, at any depth", limit{"edge/internal/ssi maxIncludes", "n", "edge/internal/ssi TestAPageThatCannotBeCompletedFails"}},
	{"Size of a page with its server-side includes", limit{"edge/internal/ssi MaxSize", "b", "edge/internal/ssi TestAPageThatCannotBeCompletedFails"}},
	{"Password of a site's user", limit{"internal/config/password maxLength", "n", "internal/config/password TestHashUsesTheWholePassword"}},
	{"Files per sync", limit{"internal/config/gitops MaxFiles", "n", "api TestSyncLimits"}},
	{"YAML file size in `gdn sync`", limit{"cmd/gdn/internal/cli/publishcmd MaxZoneYAML", "b", "cmd/gdn/internal/cli/publishcmd TestFilesHaveASizeLimit"}},
	{"Other YAML files", limit{"internal/text/strictyaml MaxValues", "n", "internal/text/strictyaml TestLargeDocuments"}},
	{"Separators and comments in one bracketed YAML value, or in a file with aliases", limit{"internal/text/strictyaml maxMarks", "n", "internal/text/strictyaml TestLargeDocuments"}},
	{"Text added by YAML aliases", limit{"internal/text/strictyaml maxExpansion", "b", "internal/text/strictyaml TestAliasExpansionIsLimited"}},
	{"YAML text per file in the sync API", limit{"api maxSyncYAML", "b", "api TestSync"}},
	{"Concurrent uploads over 1 MiB", limit{"api maxLargeBodies", "n", "api TestLargeBodiesAreBounded"}},
	{"Concurrent uploads over 1 MiB per workspace", limit{"api maxLargeBodiesPerWorkspace", "n", "api TestOneWorkspaceCannotHoldEveryUpload"}},
	{"Concurrent uploads over 1 MiB per user", limit{"api maxLargeBodiesPerUser", "n", "api TestLargeBodiesAreBounded"}},
	{"Rows per page", limit{"internal/controlplane/model MaxPage", "n", "api TestMalformedRequests"}},
	{"Apply message length", limit{"internal/controlplane/model MaxMessage", "b", "internal/controlplane TestApplyRefusesMalformedRequests"}},
	{"Idempotency key length", limit{"internal/controlplane/model MaxIdempotencyKey", "b", "api TestIdempotencyKey"}},
	{"Idempotency keys of creations, per user", limit{"internal/controlplane/idempotency MaxPerUser", "n", "store TestRequestKeysAreLimitedPerUser"}},
	{"Edits of a zone after which a discard restores record IDs", limit{"store formerRevisions", "n", "api TestRecordIDsSurviveDiscard"}},
	{"Open long polls", limit{"internal/controlplane DefaultMaxLongPolls", "n", "internal/controlplane TestLongPollEnds"}},
	{"Rule test request size", limit{"api maxRuleTestBody", "b", "api TestRuleTest"}},
	{"Concurrent rule tests", limit{"api maxLargeBodies", "n", "api TestRuleTestLimits TestLargeBodiesAreBounded"}},
	{"Concurrent rule tests per user", limit{"api maxLargeBodiesPerUser", "n", "api TestRuleTestLimits"}},
	{"Rule test timeout, checked between explanations", limit{"api ruleTestTimeout", "t", "api TestRuleTestLimits"}},
	{"Purges per zone per minute", limit{"internal/controlplane/fleet MaxZonePurges", "n", "internal/controlplane TestPurgeRate"}},
	{"Purges per workspace per minute", limit{"internal/controlplane/fleet MaxWorkspacePurges", "n", "store TestStore"}},
	{"Confirmed versions that a node always stores for a hold", limit{"node recentSlots", "n", "node TestHoldChoosesAmongIntactRecentVersions"}},
	{"Further versions that a node stores", limit{"node maxHistorySlots", "n", "node TestHistoryIsLimited"}},
	{"Disk space for a node's further versions", limit{"node maxHistoryBytes", "b", "node TestHistoryIsLimited"}},
	{"Values of dynamic updates that a node remembers for a hold", limit{"node/internal/updates maxValues", "n", "node/internal/updates TestJournalIsLimited"}},
	{"Versions of each zone that outlast the retention", limit{"internal/controlplane/history ZoneVersionsRetained", "n", "internal/controlplane TestRetentionKeepsTenVersionsOfEachZone"}},
	// Dynamic updates.
	{"Existing secret of a TSIG key", limit{"internal/controlplane/authority maxSecret", "n", "cmd/gdn/internal/fleettest TestKeyCoversSeveralZones"}},
	{"TSIG keys per zone", limit{"internal/protocol/zonedns MaxAccessKeys", "n", "cmd/gdn/internal/fleettest TestKeyCommands"}},
	{"Names, and types, in the grant of a key", limit{"internal/protocol/zonedns MaxGrantItems", "n", "cmd/gdn/internal/fleettest TestKeyCommands"}},
	{"Notified secondaries per zone", limit{"internal/protocol/zonedns MaxSecondaries", "n", "cmd/gdn/internal/fleettest TestKeyCommands"}},
	{"Updates per key and control plane in a burst", limit{"internal/controlplane/authority maxKeyBurst", "n", "internal/controlplane/authority TestUpdatesAreLimitedByKey"}},
	{"Updates per key, control plane and minute, after a burst", limit{"internal/controlplane/authority maxKeyUpdates", "n", "internal/controlplane/authority TestUpdatesAreLimitedByKey"}},
	{"A zone's DNS state with its unpublished updates, compressed", limit{"internal/protocol/zonedns LogSize", "b", "cmd/gdn/internal/fleettest TestUpdateWaitsWhileTheLogIsFull"}},
	{"Versions of dynamic updates that can be published before `--expect` rejects a content hash", limit{"internal/controlplane/build maxSearchedFolds", "n", "internal/controlplane/build TestSearchBeforeFoldsIsLimited"}},
	{"ACME challenges per zone", limit{"internal/protocol/zonedns MaxChallenges", "n", "internal/controlplane/dnsupdate TestChallengesAreLimited"}},
	{"Lifetime of a challenge from an update", limit{"internal/controlplane/dnsupdate ChallengeLifetime", "t", "internal/controlplane/dnsupdate TestChallengesAreLimited"}},
	// The queue of changes.
	{"Unfinished changes", limit{"internal/controlplane/change MaxOpen", "n", "store TestQueueLimits"}},
	{"Unfinished changes per workspace", limit{"internal/controlplane/change MaxOpenWorkspace", "n", "store TestQueueLimits"}},
	{"New changes per token per minute", limit{"internal/controlplane/change MaxPerMinute", "n", "store TestQueueLimits"}},
	{"Changes in one version", limit{"internal/controlplane/change MaxBatch", "n", "internal/controlplane/change TestNext"}},
	{"Operations in a change set", limit{"internal/controlplane/change MaxOps", "n", "internal/controlplane/change TestParseOps"}},
	{"Record values in a change set", limit{"internal/controlplane/change MaxContents", "n", "internal/controlplane/change TestParseOps"}},
	{"Edits in `gdn sync --now`", limit{"internal/controlplane/edit maxSyncEdits", "n", "cmd/gdn/internal/fleettest TestSyncTooLargeForOneChange"}},
	// Accounts and review.
	{"Members and invitations per workspace", limit{"internal/controlplane/access maxWorkspaceMembers", "n", "api TestAccountAndReviewLimits"}},
	{"Origin grants, each one range for one workspace", limit{"internal/protocol/origingrant MaxGrants", "n", "api TestOriginGrantsAreLimited"}},
	{"Paths of all granted directories", limit{"internal/protocol/origingrant maxDirectoryBytes", "b", "internal/protocol/origingrant TestDirectoryPathsAreLimited"}},
	{"Consents per parent zone", limit{"internal/controlplane/consent MaxPerZone", "n", "api TestConsentsAreLimited"}},
	{"Valid tokens up to which a viewer or editor can create more", limit{"internal/controlplane/access maxOwnTokens", "n", "cmd/gdn/internal/console TestMembersManageTheirOwnTokens"}},
	{"Zones per scoped token", limit{"internal/controlplane/access maxTokenZones", "n", "api TestAccountAndReviewLimits"}},
	{"Record names, and record types, per token", limit{"internal/controlplane/model maxRecordLimits", "n", "api TestRecordLimitsOfNewTokens"}},
	{"Issuers in the chain of a token", limit{"internal/controlplane/access maxHolders", "n", "cmd/gdn/internal/console TestChainOfIssuersIsLimited"}},
	{"Review requests that a workspace keeps", limit{"internal/controlplane/approval MaxRequests", "n", "cmd/gdn/internal/console TestOldReviewRequestsAreDeleted"}},
	{"Open review requests for the edits of one zone", limit{"internal/controlplane/approval MaxOpenPlans", "n", "cmd/gdn/internal/console TestRequestsOfAZoneAreLimited"}},
	{"Rejections of a zone whose edits are no longer saved", limit{"internal/controlplane/approval MaxIdleRejections", "n", "cmd/gdn/internal/console TestRequestsOfAZoneAreLimited"}},
	{"Lifetime of a review request without a plan", limit{"internal/controlplane/approval actionLifetime", "t", "cmd/gdn/internal/console TestUpdateKeysAndTheSettingNeedASecondPerson"}},
	{"Details in a verbose plan or diff", limit{"internal/controlplane/history maxReviewZones", "n", "api TestAccountAndReviewLimits"}},
	{"Changes with accepted harm in `gdn status`", limit{"cmd/gdn/internal/cli/fleetcmd maxAccepted", "n", "cmd/gdn/internal/fleettest TestAcceptedHarmIsListedForADayWhateverFollows"}},
	{"Each side of a change in an audit entry", limit{"internal/controlplane/edit maxAuditBytes", "b", "api TestAuditChangesAndFilters TestAccountAndReviewLimits"}},
	// Managed certificates.
	{"Concurrent certificate orders", limit{"internal/controlplane/issuer maxAttempts", "n", "internal/controlplane/issuer TestAttemptsAreLimited"}},
	{"Concurrent certificate orders per workspace", limit{"internal/controlplane/issuer maxWorkspaceAttempts", "n", "internal/controlplane/issuer TestAttemptsAreLimited"}},
	{"Unfinished orders per workspace", limit{"internal/controlplane/issuer maxOpenOrders", "n", "internal/controlplane/issuer TestOpenOrdersAreLimited"}},
	{"Failed or discarded orders per name per hour", limit{"internal/controlplane/certstate MaxRejections", "n", "internal/controlplane/issuer TestNameKeepsItsBudget"}},
	{"Time for a first order without progress", limit{"internal/controlplane/certstate OrderPatience", "t", "internal/controlplane/issuer TestStuckOrderIsReplaced TestSlowCAGetsMoreTime"}},
	{"Wait for nodes to serve a challenge", limit{"internal/controlplane/issuer deliveryTimeout", "t", "internal/controlplane/issuer TestValidationWaitsForEveryNode"}},
	{"Issued certificate chain", limit{"internal/controlplane/issuer maxChain", "b", "internal/controlplane/issuer TestUnusableResponseKeepsCertificate"}},
	// Request events.
	{"Events at once per rule or kind, on a node", limit{"internal/protocol/events Burst", "n", "internal/protocol/events TestSamplerAdmitsABurstAndThenARate"}},
	{"Events that a node reports per second", limit{"internal/protocol/events MaxReportEvents", "n", "internal/protocol/events TestFloodsLeaveRoomForOtherZonesAndRules"}},
	{"Stored events per zone", limit{"internal/protocol/events MaxStored", "n", "store TestEventsAreBoundedExpireAndGoWithTheirZone"}},
	{"Event age", limit{"internal/protocol/events Retention", "t", "cmd/gdn/internal/fleettest TestControlPlaneSharesItsEventsBetweenZones"}},
	{"Path, origin or error in an event", limit{"internal/protocol/events maxText", "b", "internal/protocol/events TestReportsAreBoundedAndLoseNoRequests"}},
	{"Zones with events and counts on a node", limit{"internal/protocol/events maxZones", "n", "internal/protocol/events TestZonesAreBounded"}},
	{"Pairs of host and status, and rules, counted per zone and minute", limit{"internal/protocol/events MaxZoneCounts", "n", "internal/protocol/events TestReportsAreBoundedAndLoseNoRequests"}},
	{"Path groups per zone in a node's report", limit{"internal/protocol/events maxZonePaths", "n", "internal/protocol/events TestPathsAreBoundedAndEstimated"}},
	{"Waiting webhook events", limit{"store maxWaitingEvents", "n", "store TestActivityDoesNotFillTheWebhookQueue"}},
	// gdn doctor.
	{"Duration of a run", limit{"cmd/gdn/internal/inspect/doctor Timeout", "t", "cmd/gdn/internal/inspect/doctor TestSlowOriginDoesNotHoldTheRun"}},
	{"Sites checked for a zone", limit{"cmd/gdn/internal/inspect/doctor MaxSites", "n", "cmd/gdn/internal/inspect/doctor TestZoneIsLimitedToItsFirstSites"}},
	{"Wait for the resolver", limit{"cmd/gdn/internal/inspect/doctor queryTimeout", "t", "cmd/gdn/internal/inspect/doctor TestFailingResolverIsNoFinding"}},
	{"Wait for a site's response", limit{"cmd/gdn/internal/inspect/doctor requestTimeout", "t", "cmd/gdn/internal/inspect/doctor TestSlowOriginDoesNotHoldTheRun"}},
	{"Redirects followed", limit{"cmd/gdn/internal/inspect/doctor maxRedirects", "n", "cmd/gdn/internal/inspect/doctor TestEachFaultIsNamedWithAFixThatWorks"}},
	{"Time in which a name's visits start", limit{"cmd/gdn/internal/inspect/doctor visitWindow", "t", "cmd/gdn/internal/inspect/doctor TestVisitsAreLimited"}},
	{"Body read of each page", limit{"cmd/gdn/internal/inspect/doctor maxBody", "b", "cmd/gdn/internal/inspect/doctor TestVisitsAreLimited"}},
	{"Nodes that run a zone's check list, also for `gdn check list`", limit{"internal/controlplane/rollout maxListNodes", "n", "cmd/gdn/internal/fleettest TestListShowsTheFailureOfOneNodeAndSkipsAbsentOnes"}},
	{"Wait to run a check list", limit{"internal/controlplane/rollout listWait", "t", "api TestCheckRunsOfAWorkspaceTakeTurns"}},
	// Web console.
	{"Session lifetime", limit{"internal/controlplane/access SessionLifetime", "t", "cmd/gdn/internal/console TestSessionsEndOnEveryControlPlane"}},
	{"Sessions, and links, per token, person or identity", limit{"internal/controlplane/access MaxSessions", "n", "cmd/gdn/internal/console TestSessionsEndOnEveryControlPlane"}},
	{"Lifetime of a person's sign-in link", limit{"internal/controlplane/access signInLinkLifetime", "t", "cmd/gdn/internal/console TestLinkLeadsToAPasskeyAndRecoversTheAccount"}},
	{"Lifetime of a device link", limit{"internal/controlplane/access linkLifetime", "t", "cmd/gdn/internal/console TestSecondDeviceAndWorkspaceKeepTheAccount"}},
	{"Passkeys per person", limit{"internal/controlplane/access MaxPasskeys", "n", "cmd/gdn/internal/console TestPasskeysAreLimited"}},
	{"Time to use a passkey", limit{"internal/controlplane/access ChallengeLifetime", "t", "cmd/gdn/internal/console TestInvalidPasskeyResponsesAreRefused"}},
	{"Console form", limit{"cmd/gdn/internal/console maxForm", "b", "cmd/gdn/internal/console TestUploadsAreLimited TestForgedAndOversizedForms"}},
	{"Concurrent forms above 1 MiB", limit{"cmd/gdn/internal/console maxUploads", "n", "cmd/gdn/internal/console TestUploadsAreLimited"}},
	{"Zones with unreported requests on a node", limit{"edge/internal/safeguard/traffic maxUnreportedHTTP", "n", "edge/internal/safeguard/traffic TestSummaryCountersAreBounded"}},
	{"Zones with traffic per control plane and minute", limit{"internal/controlplane/fleet maxTrafficZones", "n", "cmd/gdn/internal/console TestTrafficZonesAreLimited"}},
}

// unlisted has the limits that a user neither sets, plans for, nor needs to understand an output.
// They have no row on the page, but still need a test.
var unlisted = []namedLimit{
	{"Ignored certificates in a file", limit{"internal/config/gitops maxIgnoredCertificates", "n", "internal/config/gitops TestIgnoredCertificatesInFiles"}},
	{"Held zones in an acknowledgement", limit{"internal/protocol/nodeproto maxHeldZonesBytes", "b", "internal/protocol/nodeproto TestHeldZonesAreLimited"}},
	{"Descriptors kept for the requests of idle connections", limit{"edge/internal/capacity maxPromised", "n", "edge/web TestFullNodeReclaimsIdleConnections"}},
	{"Precedence of a connection after a large response", limit{"edge/internal/capacity maxReadSeconds", "n", "edge/internal/capacity TestOrderOfReclaiming"}},
	{"Rate limiter entries (prefix and name)", limit{"edge/dns rateTableSize", "n", "edge/dns TestLimiterForgetsTheQuiet"}},
	{"Lifted protections that a comparison lists", limit{"internal/config/exposure maxFindings", "n", "internal/config/exposure TestLargeZoneIsNeverTakenToBeSafe"}},
	{"Parts of a change that a bake tests for protections", limit{"internal/controlplane/change maxTestedParts", "n", "internal/controlplane/change TestBakeDoesNotDivideALargeChange"}},
	{"UDP messages per system call", limit{"edge/dns batchSize", "n", "edge/dns TestBatch"}},
	{"UDP sockets", limit{"edge/dns maxSockets", "n", "edge/dns TestSocketsAreBounded"}},
	{"Concurrent alias lookups", limit{"cmd/gdn/internal/alias maxLookups", "n", "cmd/gdn/internal/alias TestSlowTargetsDelayNeitherPublishingNorOtherTargets"}},
	{"Wait for new alias targets before a snapshot is served", limit{"cmd/gdn/internal/alias maxPrepareTime", "t", "cmd/gdn/internal/alias TestSlowTargetsDelayNeitherPublishingNorOtherTargets"}},
	{"Targets with addresses in the additional section", limit{"edge/dns maxTargets", "n", "edge/dns TestTargetsAreBounded"}},
	{"Retransmissions that wait for one update", limit{"edge/dns maxRetransmissions", "n", "edge/dns TestUpdatesAreBounded"}},
	{"NOTIFY messages and SOA queries in flight per secondary", limit{"edge/dns maxExchanges", "n", "edge/dns TestSilentSecondaryDelaysNoOther"}},
	{"Pause between attempts to update a secondary", limit{"edge/dns maxPollDelay", "t", "edge/dns TestNotify"}},
	{"Cached signatures of the zones' own names", limit{"", "", "edge/dns TestSignatureCacheEvictsTheLeastRecentlyUsed"}},
	{"Cached signatures of missing names and wildcard matches", limit{"", "", "edge/dns TestMissingNamesDoNotEvictOtherSignatures"}},
	{"CPUs that sign transfers", limit{"", "", "edge/dns TestQueriesDoNotWaitForTransfers"}},
	{"Pause between checks of a zone", limit{"internal/controlplane/delegation minPause", "t", "internal/controlplane/delegation TestChecksAreLimited"}},
	{"PROXY version 1 header", limit{"edge/internal/proxyheader maxV1Size", "b", "edge/internal/proxyheader TestRead"}},
	{"Chunk size digits", limit{"edge/http1 maxChunkDigits", "n", "edge/http1 TestRequests"}},
	{"Chunk framing overhead, beyond 8 octets per data octet", limit{"edge/http1 maxFraming", "b", "edge/http1 TestRequests"}},
	{"Timeout for discarding an unread body", limit{"edge/web lingerTime", "t", "edge/http1 TestBodyThatDoesNotCome"}},
	{"Concurrent TLS handshakes, excluding those waiting for the client", limit{"edge/web .MaxHandshakes", "n", "edge/web TestHandshakesAreBounded TestHandshakeSlots"}},
	{"HTTP/2 frame size", limit{"edge/internal/h2server maxFrame", "b", "edge/web TestBoundsOfHTTP2"}},
	{"Settings in an HTTP/2 frame", limit{"edge/internal/h2server maxSettings", "n", "edge/web TestRepeatedHTTP2Settings"}},
	{"Length of an HTTP/2 priority", limit{"edge/internal/h2server maxPriorityValue", "b", "edge/internal/h2server TestParsePriority"}},
	{"HPACK table size", limit{"edge/internal/h2server headerTable", "b", "edge/web TestBoundsOfHTTP2"}},
	{"Encoded headers of an HTTP/2 request", limit{"", "", "edge/internal/h2server TestFloodsAreCutOff"}},
	{"Unread HTTP/2 acknowledgements", limit{"edge/internal/h2server maxReplies", "n", "edge/internal/h2server TestUnreadAcknowledgementsAreBounded"}},
	{"Unsent output of an HTTP/2 connection", limit{"edge/internal/h2server maxBacklog", "b", "edge/internal/h2server TestUnreadOutputIsBounded"}},
	{"Time to read from a closing HTTP/2 or HTTP/3 connection", limit{"edge/internal/flow maxReadTime", "t", "edge/internal/flow TestUnreadIsLimited"}},
	{"Initial HTTP/3 window of a stream", limit{"edge/web quicStreamWindow", "b", "edge/web TestQUICBoundsUnreadData"}},
	{"Initial HTTP/3 window of a connection", limit{"edge/web quicConnWindow", "b", "edge/web TestQUICBoundsUnreadData"}},
	{"Time to discard a refused HTTP/3 upload", limit{"edge/web discardTime", "t", "edge/web TestRefusedHTTP3UploadCanFinish"}},
	{"Log lines about 413s and buffers", limit{"edge/web maxWarnings", "n", "edge/web TestWarningsOfAllZonesAreLimited TestEvery413IsLoggedAtALimitedRate"}},
	{"Retries after an HTTP/2 origin retires a connection", limit{"edge/internal/originclient maxRetired", "n", "edge/web TestUnprocessedRequestIsRetried"}},
	{"Window of a stream from a near HTTP/2 origin", limit{"edge/internal/originclient baseWindow", "b", "edge/web TestSlowReaderHoldsBackItsHTTP2Origin"}},
	{"FastCGI variable", limit{"edge/internal/fastcgi maxContent", "b", "edge/internal/originclient TestRequestsThatFastCGICannotCarry"}},
	{"Logged error output of a PHP script", limit{"edge/internal/fastcgi maxStderr", "b", "edge/internal/originclient TestScriptHeadersAndErrorsHaveSeparateLimits"}},
	{"Health check response header size", limit{"edge/health maxHead", "b", "edge/health TestClient"}},
	{"Stored origin error length", limit{"edge/pool maxReason", "b", "cmd/gdn/internal/host/edgehost TestPoolReport"}},
	{"Previous releases in a node's report", limit{"internal/protocol/problem MaxTotal", "n", "internal/protocol/problem TestOverlapsDoNotDisplaceProblems"}},
	{"Runtime problems in one API response", limit{"internal/controlplane/fleet maxProblems", "n", "internal/controlplane/fleet TestProblemListIsBounded"}},
	{"Cached compiled expressions", limit{"edge/rules DefaultPrograms", "n", "edge/rules TestProgramsAreSharedAndBounded"}},
	{"Remembered correct passwords, each with its client", limit{"edge/internal/password maxRemembered", "n", "edge/internal/password TestMemoryIsBounded"}},
	{"Queued request spans", limit{"internal/sys/telemetry maxRequests", "n", "internal/sys/telemetry TestQueueIsBounded"}},
	{"Attributes per span", limit{"edge/web maxAttributes", "n", "edge/web TestTraceIsBounded"}},
	{"Events per span", limit{"edge/web maxEvents", "n", "edge/web TestTraceIsBounded"}},
	{"Unknown nodes reported after a restore", limit{"internal/controlplane/fleet maxUnknown", "n", "internal/controlplane/fleet TestWritesForUnknownNodesAreLimited"}},
	{"Snapshot nesting depth", limit{"snapshot maxNesting", "n", "snapshot TestVectors"}},
	{"Poll response timeout, after the long-poll wait", limit{"api answerSlack", "t", "api TestNodeClientSilence"}},
	{"Backoff between failed polls", limit{"internal/protocol/nodeproto MaxBackoff", "t", "node TestBackoff"}},
	{"Identity file size", limit{"cmd/gdn/internal/host/edgehost maxIdentityFile", "b", "cmd/gdn/internal/host/edgehost TestIdentities"}},
	{"Nodes that compare backends for one change", limit{"internal/controlplane/rollout maxComparingNodes", "n", "internal/controlplane/rollout TestComparisonsAreBoundedAcrossTheFleet"}},
	{"Memory for exemplars, as part of that for samples", limit{"edge/internal/safeguard/traffic maxExemplarMemory", "b", "edge/internal/safeguard/traffic TestExemplarsAreBounded"}},
	{"Exemplars of one kind", limit{"edge/internal/safeguard/traffic maxKindExemplars", "n", "edge/internal/safeguard/traffic TestExemplarsLastAWeek"}},
	{"Learned requests that were refused or found no page, per zone", limit{"edge/internal/safeguard/learned maxRefusals", "n", "edge/internal/safeguard/traffic TestListsAreBounded"}},
	{"Effects in a replay report", limit{"internal/safeguard/evidence MaxEffects", "n", "internal/safeguard/evidence TestMergeImpact"}},
	{"Coverage items in a replay report", limit{"internal/safeguard/evidence maxCoverageItems", "n", "internal/safeguard/evidence TestCoverageIsBoundedForEachZone"}},
	{"Hosts and zones in a trial report", limit{"internal/safeguard/evidence MaxSubjects", "n", "edge/probe TestMonitorBounds"}},
	{"Words in one zone file entry", limit{"zone maxEntryWords", "n", "internal/config/zoneimport TestOneEntryIsLimitedWhileReading"}},
	{"Folded updates that a rollback runs again", limit{"internal/controlplane/build maxRepeatedUpdates", "n", "cmd/gdn/internal/fleettest TestRollbackReadsNoUpdatesBeyondItsLimit"}},
	{"Rolled-back zones for which a plan names the version that made the change", limit{"internal/controlplane/build maxTracedZones", "n", "internal/controlplane TestPlanNamesTheVersionOfARolledBackChange"}},
	{"A node's memory for the small files of sites", limit{"internal/sys/staticfiles maxCached", "b", "internal/sys/staticfiles TestMemoryForSmallFilesIsLimited"}},
	{"Large files of sites that a node keeps open for the next request", limit{"internal/sys/staticfiles maxIdle", "n", "internal/sys/staticfiles TestLargeFilesStayOpenForTheNextRequest"}},
	{"A node's memory for sending compressed files without copying them, besides the cache", limit{"edge/internal/memfile maxBytes", "b", "edge/internal/memfile TestMirrorsAreLimited"}},
	{"Versions of files whose hash a node remembers", limit{"internal/sys/staticfiles maxResults", "n", "internal/sys/staticfiles TestMemoIsLimited"}},
	{"Node status report size", limit{"api maxAckBody", "b", "api TestAck"}},
	{"Rollout request size", limit{"barrier/remote maxRequest", "b", "barrier/remote TestLargeBodies"}},
	{"Unpublished updates of a zone, before compression", limit{"internal/protocol/zonedns maxExpandedLog", "b", "internal/protocol/zonedns TestLogCapacity"}},
	{"Updated record sets of a zone that a sync, import or restore warns of by name", limit{"internal/controlplane/edit maxOverwritten", "n", "cmd/gdn/internal/fleettest TestOverwritingAnUpdatedSetWarns"}},
	{"Content read for the summaries of a timeline page", limit{"internal/controlplane/timeline maxSummaryBytes", "b", "internal/controlplane TestTimelineLimitsTheContentThatAPageReads"}},
	{"Connections of one node that check an urgent undo", limit{"edge/internal/safeguard/compare maxConnects", "n", "cmd/gdn/internal/fleettest TestUndoSaysIfItsLimitLeavesOriginsUntried"}},
	{"Concurrent checks of whether names reach a node", limit{"internal/controlplane/issuer maxChecks", "n", "internal/controlplane/issuer TestChecksAreBounded"}},
	{"Response from the CA", limit{"internal/controlplane/issuer maxResponse", "b", "internal/controlplane/issuer TestUnusableResponseKeepsCertificate"}},
	{"Events that a control plane stores per second", limit{"internal/controlplane/fleet maxFlushedEvents", "n", "cmd/gdn/internal/fleettest TestControlPlaneSharesItsEventsBetweenZones"}},
	{"Counts in a node's report", limit{"internal/protocol/events MaxReportCounts", "n", "internal/protocol/events TestReportsAreBoundedAndLoseNoRequests"}},
	{"Failed requests examined for a host", limit{"cmd/gdn/internal/inspect/doctor maxRepeated", "n", "cmd/gdn/internal/inspect/doctor TestPageThatFailsForVisitorsIsRequestedAgain"}},
	{"One page of a diff", limit{"cmd/gdn/internal/console planLines", "n", "cmd/gdn/internal/console TestLargeDiffsAndRolloutsAreCut"}},
	{"Nodes shown per rollout stage", limit{"cmd/gdn/internal/console maxGridNodes", "n", "cmd/gdn/internal/console TestLargeDiffsAndRolloutsAreCut"}},
	{"Zones in a node's traffic report", limit{"internal/safeguard/evidence MaxSummaryZones", "n", "edge/internal/safeguard/traffic TestSummaryIsBoundedAndLosesNothing"}},
	{"Stored steps of traffic per zone", limit{"internal/controlplane/fleet daySteps", "n", "store TestTrafficHistoryCountsEachMinuteOnceWithinAFixedSize"}},
	{"Log lines about runtime problems", limit{"cmd/gdn/internal/host/edgehost maxProblemLines", "n", "cmd/gdn/internal/host/edgehost TestProblemLogIsLimited"}},
	{"Spans per request", limit{"edge/web maxSpans", "n", "edge/web TestTraceIsBounded"}},
	{"Admin connections", limit{"cmd/gdn/internal/host/edgehost maxAdminConns", "n", "cmd/gdn/internal/host/edgehost TestAdminIsBounded"}},
	{"Warnings about likely mistakes in records", limit{"snapshot maxMistakes", "n", "snapshot TestWarningsAboutMistakesAreLimited"}},
	{"Import report", limit{"internal/config/zoneimport MaxWarnings", "n", "internal/config/zoneimport TestCommonWarningsDoNotHideRareOnes"}},
	{"Zones listed in a status", limit{"internal/controlplane/status MaxZoneStates", "n", "internal/controlplane TestStatusListsProblemsFirst"}},
	{"Problems listed by a sync", limit{"cmd/gdn/internal/cli/publishcmd maxZoneProblems", "n", "internal/config/gitops TestProblemLimit"}},
	{"Explanations in a rule test result", limit{"edge/simulator maxExplanation", "b", "edge/simulator TestExplanationsAreLimited"}},
	{"Zones summarised on a page of `gdn history`", limit{"internal/controlplane/timeline maxSummarizedZones", "n", "cmd/gdn/internal/fleettest TestHistoryOnlyNamesTheZonesBeyondItsLimit"}},
	{"Failing paths per zone", limit{"internal/protocol/events maxFailures", "n", "internal/protocol/events TestScannerHidesNoServerError"}},
	{"Results of a check list", limit{"internal/safeguard/evidence MaxListEntries", "n", "internal/safeguard/evidence TestMergedListKeepsFailuresWithinItsLimit"}},
	{"Records that the DNS page sorts by value", limit{"cmd/gdn/internal/console maxSortedRecords", "n", "cmd/gdn/internal/console TestRecordsSortByValue"}},
	{"Concurrent checks on Overview pages", limit{"cmd/gdn/internal/console maxChecks", "n", "cmd/gdn/internal/console TestOverviewShowsWhatToSetAndRunsTheChecks"}},
}

const ceilings = "edge TestCeilingsAreJudgedAgain"

// limitRows returns the cells of the tables whose first column is headed "limit".
func limitRows(page string) (rows [][]string) {
	for block := range strings.SplitSeq(page, "\n\n") {
		if !strings.HasPrefix(block, "| limit |") {
			continue
		}
		lines := strings.Split(strings.TrimSpace(block), "\n")
		for _, line := range lines[2:] {
			cells := strings.Split(strings.Trim(line, "|"), "|")
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			rows = append(rows, cells)
		}
	}
	return rows
}

// TestLimitsAreAsTheyAreShown checks that each row shows the value of its constant.
func TestLimitsAreAsTheyAreShown(t *testing.T) {
	s := newSources(t)
	page, err := os.ReadFile(filepath.Join(top(t), "docs/reference/limits.md"))
	if err != nil {
		t.Fatal(err)
	}
	rows := limitRows(string(page))
	for i := range max(len(rows), len(inOrder)) {
		if i >= len(rows) || i >= len(inOrder) || rows[i][0] != inOrder[i].name {
			t.Fatalf("row %d of the page and of this test are of different limits: %v", i+1, rows[min(i, len(rows)-1)])
		}
		row, l := rows[i], inOrder[i].limit
		if l.source != "" {
			n, err := s.value(l.source)
			if err != nil {
				t.Errorf("%s: %v", row[0], err)
			} else if want := shown(n, l.unit); !regexp.MustCompile(`(^|\s)` + regexp.QuoteMeta(want) + `\b`).MatchString(row[1]) {
				t.Errorf("%s: the page shows %q, the source says %s", row[0], row[1], want)
			}
		}
		if len(row) < 3 || slices.Contains(row, "") {
			t.Errorf("%s: who sets it, or what happens beyond it, is missing", row[0])
		}
	}
}

func TestEveryLimitHasATest(t *testing.T) {
	for _, l := range slices.Concat(inOrder, unlisted) {
		dir, names, _ := strings.Cut(l.tests, " ")
		for name := range strings.FieldsSeq(names) {
			if !hasTest(t, dir, name) {
				t.Errorf("%s: there is no %s in %s", l.name, name, dir)
			}
		}
		if names == "" {
			t.Errorf("%s: no test goes beyond it", l.name)
		}
	}
}

func TestUnlistedLimitsExist(t *testing.T) {
	s := newSources(t)
	for _, l := range unlisted {
		if l.source == "" {
			continue
		}
		if _, err := s.value(l.source); err != nil {
			t.Errorf("%s: %v", l.name, err)
		}
	}
}

func hasTest(t *testing.T, dir, name string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(top(t), dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(text), fmt.Sprintf("func %s(", name)) {
			return true
		}
	}
	return false
}

package edgehost

import "github.com/prometheus/client_golang/prometheus"

var (
	descSignatures     = desc("dnssec_signatures_total", "DNSSEC signatures in answers, by whether they were made or cached.", "source")
	descSigningLimited = desc("dnssec_limited_total", "Answers that exceeded the signing limits, by transport: udp "+
		"(truncated) or tcp (failed).", "transport")
)

func collectSigning(e *Edge, count func(*prometheus.Desc, uint64, ...string)) {
	s := e.dns.SigningStats()
	count(descSignatures, s.Made, "made")
	count(descSignatures, s.Cached, "cached")
	count(descSigningLimited, s.Truncated, "udp")
	count(descSigningLimited, s.Failed, "tcp")
}

package zonedns

import (
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// Limits of a Report.
const (
	// ReportInterval is the longest time between the reports of a node that uses DNS state.
	ReportInterval = 10 * time.Second
	MaxReportBytes = 4 << 20
	// MaxReportItems limits each list.
	MaxReportItems = 256
)

// Report tells the control plane what a node holds and has observed.
type Report struct {
	Holding
	// Checksum is compared with that of the database.
	Checksum    uint64            `json:"checksum,omitzero" doc:"The sum of the latest changes of keys and updates of each zone, each modulo 2^31-1."`
	WantsFleet  bool              `json:"wants_fleet,omitzero" doc:"Whether a served zone has the setting fleet_addresses."`
	Aliases     []AliasReport     `json:"aliases,omitempty" doc:"The zones whose alias targets differ from those in their state."`
	Secondaries []SecondaryReport `json:"secondaries,omitempty" doc:"The answers of secondaries since the last report."`
	Records     []string          `json:"records,omitempty" doc:"Signed zone_dns records that the control plane may have lost."`
}

// Holding is the part of a report that the control plane stores.
type Holding struct {
	Sequence uint64    `json:"sequence,omitzero" doc:"The node has stored all managed records up to this sequence number."`
	Failures []Failure `json:"failures,omitempty" doc:"The zones whose newest state the node cannot use in full."`
	Ready    bool      `json:"ready,omitzero" doc:"Whether the node can serve requests."`
}

// Failure is why a node cannot use a zone's newest state.
type Failure struct {
	Zone  zone.Name `json:"zone" doc:"The zone's name."`
	Error string    `json:"error" doc:"The cause."`
}

// AliasReport holds the addresses of all alias targets of a zone.
type AliasReport struct {
	Zone    zone.Name           `json:"zone" doc:"The zone's name."`
	Serial  uint32              `json:"serial" doc:"The serial of the state that the node compared with."`
	Targets map[zone.Name]Alias `json:"targets" doc:"The addresses by target."`
}

// SecondaryReport is an observation of one secondary.
type SecondaryReport struct {
	Zone    zone.Name      `json:"zone" doc:"The zone's name."`
	Address netip.AddrPort `json:"address" doc:"The secondary's address and port."`
	Observation
}

// Answer is the response to a Report.
type Answer struct {
	CookieSecret []byte `json:"cookie_secret" doc:"The fleet's 16-byte secret for DNS cookies."`
	SendRecords  bool   `json:"send_records,omitzero" doc:"Whether the node must send back all its zone_dns records."`
}

// Checksum returns the state's term of Report.Checksum.
func (s *State) Checksum() uint64 { return uint64(s.Stamp()+s.Updates.Lineage.Last()) % (1<<31 - 1) }

package edit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxNameServers limits the platform's name servers.
const maxNameServers = 13

// NameServerStore holds the cluster setting name_servers.
type NameServerStore interface {
	Get(ctx context.Context) ([]string, error)
	Set(ctx context.Context, names []string, a model.AuditEntry) error
}

// NameServers is the cluster setting that names the platform's name servers.
type NameServers struct {
	store    NameServerStore
	fallback []string
	audit    *access.AuditLog
}

// NewNameServers returns the setting. fallback applies while the store has no names.
func NewNameServers(store NameServerStore, fallback []string, audit *access.AuditLog) *NameServers {
	return &NameServers{store: store, fallback: fallback, audit: audit}
}

// ParseNameServers returns the host names in a list with commas or spaces, normalised and sorted.
func ParseNameServers(text string) (names []string, _ error) {
	for field := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		name, err := zone.ParseName(field)
		if err != nil || name.IsWildcard() || name.Parent().IsZero() {
			return nil, fmt.Errorf("%.140q is not a host name; give full names, such as ns1.example.net,ns2.example.net", field)
		}
		names = append(names, name.String())
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > maxNameServers {
		return nil, fmt.Errorf("there are %d name servers, but the limit is %d", len(names), maxNameServers)
	}
	return names, nil
}

// Get returns the platform's name servers. There are none unless an operator has named them.
func (s *NameServers) Get(ctx context.Context) ([]string, error) {
	names, err := s.store.Get(ctx)
	if len(names) == 0 {
		names = s.fallback
	}
	return names, err
}

// Set stores a list that ParseNameServers accepts (operator). Existing zones keep their records.
func (s *NameServers) Set(ctx context.Context, p model.Principal, list string) error {
	if err := model.RequireOperator(p); err != nil {
		return err
	}
	names, err := ParseNameServers(list)
	if err != nil {
		return err
	}
	a := s.audit.Entry(p, "", "cluster.name_servers", "cluster")
	a.Detail = model.AuditDetail(map[string]any{"name_servers": names})
	return s.store.Set(ctx, names, a)
}

func nsRecords(apex zone.Name, names []string) (records []zone.Record) {
	for _, name := range names {
		records = append(records, zone.Record{Name: apex, Type: zone.TypeNS, Content: name})
	}
	return records
}

func isApexNS(r zone.Record, apex zone.Name) bool { return r.Type == zone.TypeNS && r.Name == apex }

func apexNS(records []zone.Record, apex zone.Name) (found []zone.Record) {
	for _, r := range records {
		if isApexNS(r, apex) {
			found = append(found, r)
		}
	}
	return found
}

func targetsOf(records []zone.Record) (names []string) {
	for _, r := range records {
		names = append(names, r.Content)
	}
	return names
}

// completeNameServers lets the file of a zone leave out its name servers if the platform has some. A
// new zone, for which have is nil, gets those. An existing zone keeps its own.
func completeNameServers(want, have *gitops.Zone, platform []string) {
	if len(platform) == 0 || apexNS(want.Records, want.Name) != nil {
		return
	}
	added := nsRecords(want.Name, platform)
	if have != nil {
		added = apexNS(have.Records, want.Name)
	}
	want.Records = append(want.Records, added...)
	gitops.SortRecords(want.Records, want.Name)
}

package authority

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// storedRow is a store with one row.
type storedRow struct {
	Store
	row zonedns.Row
	err error
}

func (s *storedRow) After(_ context.Context, sequence uint64) ([]zonedns.Row, error) {
	if s.row.Sequence <= sequence {
		return nil, s.err
	}
	return []zonedns.Row{s.row}, s.err
}

// The check must agree with "gdn dnssec status", which reads the store, while the keeper is behind.
func TestDelegationCheckReadsTheStore(t *testing.T) {
	child := zone.MustName("sub.example.com")
	parent := &zone.Zone{Name: zone.MustName("example.com"), Records: []zone.Record{
		{Name: child, Type: zone.RRType(dns.TypeDS), Content: "1 13 2 " + strings.Repeat("ab", 32)},
	}}
	allowing := zonedns.DNSSEC{Phase: zonedns.MovingIn, Since: 1, ProviderKeys: make([]zonedns.DNSKEY, 1)}
	refusing := zonedns.DNSSEC{Phase: zonedns.RemovingDS, Since: 1}
	for name, c := range map[string]struct {
		known, stored zonedns.DNSSEC
		problems      int
	}{
		"allowed now": {refusing, allowing, 0},
		"refused now": {allowing, refusing, 1},
	} {
		t.Run(name, func(t *testing.T) {
			store := &storedRow{row: zonedns.Row{State: zonedns.State{Name: child, DNSSEC: c.known}, Sequence: 1}}
			k := &Keeper{states: &States{store: store}, zones: map[zone.Name]*zone.Zone{child: {Name: child}}}
			k.managed.Store(1)
			if err := k.readRows(t.Context()); err != nil {
				t.Fatal(err)
			}
			store.row.DNSSEC, store.row.Sequence = c.stored, 2
			check, err := k.DelegationCheck(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if got := check(parent); len(got) != c.problems {
				t.Errorf("got %v, want %d problems", got, c.problems)
			}

			store.err = errors.New("unavailable")
			if _, err := k.DelegationCheck(t.Context()); !errors.Is(err, store.err) {
				t.Errorf("without a store: %v", err)
			}
		})
	}
}

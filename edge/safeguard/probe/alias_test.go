package probe

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestTrialFailsOnNewUnresolvableAlias(t *testing.T) {
	t.Parallel()
	const hosted, unknown = "www.zone-001.example", "unknown.example.org"
	for name, c := range map[string]struct{ before, after, failure string }{
		"now unresolvable":    {hosted, unknown, "alias zone-001.example: cannot resolve " + unknown},
		"always unresolvable": {unknown, unknown, ""},
		"repaired":            {unknown, hosted, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			origin := startOrigin(t, 200).zone()
			aliased := func(note, target string) *zone.Zone {
				z := site(1, note, origin)
				z.Records = append(z.Records, zone.Record{Name: z.Name, Type: zone.TypeALIAS, Content: target})
				return z
			}
			m := startMonitored(t, aliased("a", c.before))
			m.ok(m.propose(aliased("b", c.after)))
			s := m.await("a result", func(s Status) bool { return s.Converged || s.Failed })
			if s.Failed != (c.failure != "") || !strings.Contains(s.Detail, c.failure) {
				t.Errorf("status %+v, want failure %q", s, c.failure)
			}
		})
	}
}

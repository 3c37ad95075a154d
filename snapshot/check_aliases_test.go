package snapshot_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestAliasLoopAcrossZonesIsReportedOnTheChangedZone(t *testing.T) {
	aliased := func(id zone.ID, name, target string) *zone.Zone {
		return &zone.Zone{ID: id, Name: zone.MustName(name), Records: []zone.Record{record(t, name, "@", "ALIAS", target, 0, false)}}
	}
	a := aliased(id1, "a.example", "b.example")
	live, _, err := snapshot.Build(snapshot.Input{Zones: inputs(a, aliased(id2, "b.example", "c.example")), Now: at}, meta42)
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = snapshot.Build(snapshot.Input{Zones: inputs(a, aliased(id2, "b.example", "a.example")), Now: at, Live: live}, meta42)
	var problems snapshot.Problems
	if !errors.As(err, &problems) || len(problems) != 1 || problems[0].Code != "alias_loop" || problems[0].ID != id2 {
		t.Errorf("got %v, want one alias_loop in b.example", err)
	}
}

func TestNewZoneThatCapturesAnAliasIsDisruptive(t *testing.T) {
	const name = "example.com"
	site := &zone.Zone{ID: id1, Name: zone.MustName(name), Records: []zone.Record{
		record(t, name, "@", "ALIAS", "lb.example.net", 0, false),
		record(t, name, "cdn", "CNAME", "edge.example.org", 0, false),
		record(t, name, "mail", "CNAME", "mail.plain.example", 0, false),
		record(t, name, "shop", "ALIAS", "cdn.example.com", 0, false),
	}}
	live := mustBuild(t, snapshot.Meta{}, site)
	for added, want := range map[string]bool{
		"example.net": true, "lb.example.net": true, "example.org": true, "other.example.net": false, "plain.example": false,
	} {
		p := snapshot.Diff(live, mustBuild(t, snapshot.Meta{}, site, &zone.Zone{ID: id2, Name: zone.MustName(added)}))
		if text := p.Text(false); p.Disruptive != want || strings.Contains(text, "target of 1 flattened record") != want {
			t.Errorf("adding %s: want disruptive = %v, got\n%s", added, want, text)
		}
	}
}

func TestAliasesOfOneType(t *testing.T) {
	for records, want := range map[string]string{
		"x ALIAS A a.test.|x AAAA ::1":                                                  "",
		"x ALIAS A a.test.|x ALIAS AAAA b.test.":                                        "",
		"x ALIAS A x.test.|x ALIAS AAAA a.example.com.|a AAAA ::1":                      "",
		"x ALIAS A y.example.com.|y A 192.0.2.7|y ALIAS AAAA x.example.com.|x AAAA ::1": "",
		"x ALIAS A a.test.|x A 192.0.2.7":                                               "alias_conflict",
		"x ALIAS A a.test.|x AAAA 2001:db8::7 proxied":                                  "alias_conflict",
		"x ALIAS A a.test.|x ALIAS AAAA b.test.|x AAAA ::1":                             "alias_conflict",
		"x ALIAS A a.test.|x ALIAS A b.test.":                                           "alias_multiple",
		"x ALIAS A a.test.|x ALIAS b.test.":                                             "alias_multiple",
		"x ALIAS A .":                                                                   "alias_target",
		"x ALIAS AAAA a.example.com.|a A 192.0.2.7":                                     "alias_dangling",
		"x ALIAS y.example.com.|y A 192.0.2.7|y ALIAS AAAA x.example.com.":              "alias_loop alias_loop",
	} {
		_, found, err := snapshot.Build(snapshot.Input{Zones: inputs(zoneWith(t, 1, "example.com", strings.Split(records, "|")...))}, meta42)
		problems, _ := errors.AsType[snapshot.Problems](err)
		var codes []string
		for _, p := range append(found, problems...) {
			codes = append(codes, p.Code)
		}
		if got := strings.Join(codes, " "); got != want {
			t.Errorf("%s: got %q, want %q", records, got, want)
		}
	}
}

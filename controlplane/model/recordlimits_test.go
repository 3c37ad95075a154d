package model

import (
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func limited(t *testing.T, l RecordLimits) Principal {
	t.Helper()
	s, err := LimitScope(&TokenScope{Actions: []TokenAction{TokenEdit, TokenPublish}}, l)
	if err != nil {
		t.Fatal(err)
	}
	return Principal{Scope: s}
}

func TestNamePatterns(t *testing.T) {
	for pattern, names := range map[string]map[string]bool{
		"Home.example.com.": {"home.example.com": true, "a.home.example.com": false, "*.example.com": false},
		"*.dev.example.com": {
			"a.b.dev.example.com": true, "*.dev.example.com": true,
			"dev.example.com": false, "adev.example.com": false, `a\.dev.example.com`: false,
		},
		"_acme-challenge.*": {"_acme-challenge.a.example.com": true, "_acme-challenges.example.com": false},
		"a.*.example.com":   {"a.b.c.example.com": true, "a.example.com": false},
		"*":                 {"example.com": true},
	} {
		p := limited(t, RecordLimits{Names: []string{pattern}})
		for text, want := range names {
			name, err := zone.ParseOwner(text)
			if err != nil {
				t.Fatal(err)
			}
			if err := MayChangeRecord(p, name, zone.TypeA); (err == nil) != want {
				t.Errorf("%s with the pattern %s: %v", text, pattern, err)
			}
		}
	}
}

func TestRecordLimitsFailClosed(t *testing.T) {
	stored := limited(t, RecordLimits{Types: []string{"TXT"}}).Scope.Actions
	for _, a := range TokenActions() {
		if slices.Contains(stored, a) != (a == TokenRead) {
			t.Errorf("older releases would find the wrong actions in %q", stored)
		}
	}
	for _, damaged := range []TokenAction{"", "edit-records", "edit-records?", "edit-records?type=TXT&ttl=60", "edit-records?type=TXT&name=%"} {
		p := Principal{Scope: &TokenScope{Actions: []TokenAction{damaged, TokenPublishRecords}}}
		if MayChangeRecord(p, zone.MustName("example.com"), zone.TypeTXT) == nil {
			t.Errorf("the action %q allows a change", damaged)
		}
	}
}

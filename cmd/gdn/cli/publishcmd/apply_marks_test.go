package publishcmd

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

func TestSafeApplyDoesNotMarkACheckedCertificate(t *testing.T) {
	renewal := plan.Line{Kind: "tls", Text: "~ www.example.com", Disruptive: true}
	removal := plan.Line{Kind: "dns", Text: "- MX", Disruptive: true}
	for name, c := range map[string]struct {
		lines  []plan.Line
		impact *client.Impact
		marks  int // with the one in the explanation
	}{
		"renewal":           {[]plan.Line{renewal}, &client.Impact{Nodes: 1}, 0},
		"with another edit": {[]plan.Line{renewal, removal}, &client.Impact{Nodes: 1}, 2},
		"harmful":           {[]plan.Line{renewal}, &client.Impact{Nodes: 1, Harmful: true}, 2},
		"no node":           {[]plan.Line{renewal}, &client.Impact{}, 2},
		"not replayed":      {[]plan.Line{renewal}, nil, 2},
	} {
		p := &client.Plan{Impact: c.impact}
		p.Disruptive, p.Zones = true, []plan.ZoneChange{{Action: plan.ActionChange, Disruptive: true, Lines: c.lines}}
		if text := withoutCheckedMarks(p).Plan.Text(false); strings.Count(text, "!") != c.marks {
			t.Errorf("%s: want %d marks in\n%s", name, c.marks, text)
		}
		if !p.Disruptive || !p.Zones[0].Lines[0].Disruptive {
			t.Errorf("%s: the plan itself has lost its marks", name)
		}
	}
}

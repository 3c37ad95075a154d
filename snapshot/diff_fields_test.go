package snapshot

import (
	"flag"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/testing/everyfield"
)

// updating reads the flag that the external tests of this package declare.
func updating() bool { return flag.Lookup("update").Value.String() == "true" }

// Scripts depend on a plan's count and marks, so an existing line of this file must never change.
func TestPlanMarksOfEveryField(t *testing.T) {
	everyfield.Golden(t, "testdata/marks.golden", updating(), func(c everyfield.Case) string {
		var marks []string
		for _, line := range diffZone(c.Before.Served(), c.After.Served()).Lines {
			if line.Disruptive {
				line.Kind += "!"
			}
			marks = append(marks, line.Kind)
		}
		return strings.Join(marks, " ")
	})
}

func TestPlanWordingOfEveryField(t *testing.T) {
	everyfield.Golden(t, "testdata/wording.golden", updating(), func(c everyfield.Case) string {
		var texts []string
		for _, line := range diffZone(c.Before.Served(), c.After.Served()).Lines {
			texts = append(texts, line.Text)
		}
		return strings.ReplaceAll(strings.Join(texts, " & "), ".example.com", "")
	})
}

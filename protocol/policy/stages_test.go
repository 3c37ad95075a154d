package policy

import (
	"strings"
	"testing"
)

func TestAssign(t *testing.T) {
	canary := map[string]string{"role": "canary"}
	cohort := []Node{
		{Name: "e", Labels: canary}, {Name: "d", Labels: canary}, {Name: "c", Build: "newer"}, {Name: "b"}, {Name: "a"},
	}
	for trial, want := range map[Trial]string{
		{}:                                     "acbde",
		{Stages: "1,25%,100%"}:                 "a c bde",
		{Stages: "1, 60%"}:                     "a cb de",
		{Stages: "3,10%,9"}:                    "acb de",
		{Canary: "role=canary"}:                "de acb",
		{Canary: "role=canary", Stages: "1,3"}: "d ea cb",
		{Canary: "role=canary", Stages: "4,100%"}: "de acb",
	} {
		stages, err := trial.Assign(cohort)
		var got []string
		for _, stage := range stages {
			names := ""
			for _, n := range stage {
				names += n.Name
			}
			got = append(got, names)
		}
		if err != nil || strings.Join(got, " ") != want || len(got) > trial.MostStages() {
			t.Errorf("%+v: got %q, %v; want %q", trial, got, err, want)
		}
	}
	if _, err := (Trial{Canary: "role=none"}).Assign(cohort); err == nil {
		t.Error("a canary label that matches no node was accepted")
	}
	for _, bad := range []Stages{"0", "-1", "101%", "1,,2", "2,1", "50%,50%", "100%,7", "1.5%", "one", "1,2,3,4,5,6,7,8,9,10,11"} {
		if _, err := (Trial{Stages: bad}).Assign(cohort); err == nil {
			t.Errorf("stages %q were accepted", bad)
		}
	}
}

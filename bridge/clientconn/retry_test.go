package clientconn

import "testing"

func TestOnlySuccessBetweenFailuresBlamesAMessage(t *testing.T) {
	// In a script, x and y begin attempts, X fails x and Y accepts y.
	for script, want := range map[string]bool{
		"xXyYxX": true,
		"xXxX":   false,
		"yYxXxX": false,
		"xyXYxX": true,  // the target handles attempts in order
		"xXxyYX": false, // y may have arrived after the outage
	} {
		var e Evidence
		var x, y History
		got := false
		for _, step := range script {
			switch step {
			case 'x':
				e.Begin(&x, "x")
			case 'y':
				e.Begin(&y, "y")
			case 'X':
				got = e.Failed(&x)
			case 'Y':
				e.Accepted(&y)
			}
		}
		if got != want {
			t.Errorf("%s: at fault = %v, want %v", script, got, want)
		}
	}
}

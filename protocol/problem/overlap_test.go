package problem

import (
	"fmt"
	"testing"
	"time"
)

func TestOverlapsDoNotDisplaceProblems(t *testing.T) {
	var r Report
	for i := range MaxTotal {
		AddOverlap(&r, fmt.Sprint(i), Overlap{Until: time.Unix(int64(i), 0)})
	}
	r.Add("failing", Problem{Code: TimedOut})
	r.Limit(nil)
	_, hasOldest := r.Zones["0"]
	if len(r.Zones) != MaxTotal || r.OmittedZones != 0 || len(r.Zones["failing"].Problems) != 1 || hasOldest {
		t.Errorf("got %d zones and %d omitted ones; the oldest overlap is kept: %t", len(r.Zones), r.OmittedZones, hasOldest)
	}
}

package host

import (
	"runtime/debug"
	"testing"
)

func TestCollectEagerly(t *testing.T) {
	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetGCPercent(debug.SetGCPercent(150))
	want := func(when string, percent int) {
		t.Helper()
		if got := debug.SetGCPercent(percent); got != percent {
			t.Errorf("%s: GC percent is %d, want %d", when, got, percent)
		}
	}
	defer CollectEagerly(bulkSize)()
	want("during a small sync", 150)
	first, second := CollectEagerly(1<<30), CollectEagerly(1<<30)
	first()
	want("during a large sync", bulkGCPercent)
	second()
	want("afterwards", 150)
	t.Setenv("GOMEMLIMIT", "1GiB")
	defer CollectEagerly(1 << 30)()
	want("with GOMEMLIMIT", 150)
}

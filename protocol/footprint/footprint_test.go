package footprint

import "testing"

func TestRoom(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name                string
		limit, served, want int64
	}{
		{"empty", 1024 * mib, 0, 480 * mib},
		{"half full", 1024 * mib, 480 * mib, 240 * mib},
		{"small process", 100 * mib, 0, 25 * mib},
		{"only small changes fit", 1024 * mib, 1000 * mib, mib},
		{"small changes do not add up beyond the limit", 1024 * mib, 1024*mib - 10, 10},
		{"beyond the limit since an upgrade", 1024 * mib, 1100 * mib, mib},
	} {
		if got := Room(c.limit, c.served); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}

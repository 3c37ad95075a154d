package mqtt

import "testing"

func TestGapInPacketIdentifiers(t *testing.T) {
	for name, tt := range map[string]struct {
		ids []uint16
		gap bool
	}{
		"consecutive":    {[]uint16{7, 8, 9}, false},
		"wrapped":        {[]uint16{65535, 1}, false},
		"gap":            {[]uint16{1064, 1501}, true},
		"gap at the end": {[]uint16{65535, 2}, true},
		"reused":         {[]uint16{1, 2, 1, 3}, false},
	} {
		var n numbering
		var gap bool
		for _, id := range tt.ids {
			gap = n.skips(id) || gap
		}
		if gap != tt.gap {
			t.Errorf("%s: gap is %t", name, gap)
		}
	}
}

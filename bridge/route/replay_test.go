package route

import (
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

func TestSampleIsBounded(t *testing.T) {
	for size, want := range map[int]int{1: sampleMessages, sampleBytes / 4: 4, sampleBytes + 1: 0} {
		s, payload := sample{}, make([]byte, size)
		for range 3 * sampleMessages {
			s.add(session.NewDelivery(session.Message{Payload: payload}, nil))
		}
		if got := len(s.messages()); got != want {
			t.Errorf("the sample has %d messages of %d bytes, want %d", got, size, want)
		}
	}
}

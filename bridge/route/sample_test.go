package route

import (
	"fmt"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

func TestSampleIsBounded(t *testing.T) {
	now := time.Now()
	for size, want := range map[int]int{1: sampleMessages, sampleBytes/4 - 5: 4, sampleBytes: 0} {
		s, payload := sample{}, make([]byte, size)
		for i := range 10_000 {
			s.add(session.NewDelivery(session.Message{Topic: fmt.Sprintf("%05d", i), Payload: payload}, nil), now)
		}
		if latest, _ := s.messages(now); len(latest) != want {
			t.Errorf("the ring has %d messages of %d bytes, want %d", len(latest), size, want)
		}
		if n := len(s.topics); n < 5000 || n > topicsBytes/topicOverhead || s.topics["09999"] == nil {
			t.Errorf("the sample has %d topics with messages of %d bytes, or lacks the newest", n, size)
		}
		if n := len(s.activeTopics(now.Add(topicAge))); n > 0 {
			t.Errorf("%d topics have not expired", n)
		}
	}
}

package ratelimit

import (
	"testing"
	"time"
)

func TestMeterRecoversAfterClockStepsBack(t *testing.T) {
	var m Meter
	rate, now := NewRate(10, time.Second), time.Unix(1_800_000_000, 0)
	m.Take(rate, now)
	now = now.Add(-time.Hour)
	wait := m.Take(rate, now)
	if again := m.Take(rate, now.Add(wait)); wait > 100*time.Millisecond || again != 0 {
		t.Errorf("told to wait %v, and then another %v", wait, again)
	}
}

func TestMeterIgnoresLateCallers(t *testing.T) {
	var m Meter
	rate, now := NewRate(10, time.Second), time.Unix(1_800_000_000, 0)
	for range 10 {
		m.Take(rate, now)
	}
	if m.Take(rate, now.Add(-time.Second/2)) == 0 || m.Take(rate, now) == 0 {
		t.Error("admitted a request over the limit")
	}
}

package probe

import (
	"fmt"
	"testing"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

func monitorWithDir(t *testing.T) *Monitor {
	dir, err := durable.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dir.Close() })
	n := startNode(t)
	n.serve(n.snapshot())
	return NewMonitor(MonitorConfig{Config: n.c, Traffic: n.traffic, Dir: dir})
}

func TestStoredBakesAreBounded(t *testing.T) {
	m := monitorWithDir(t)
	if m.writeBake(bakePrefix+"large", make([]byte, maxBakeBytes+1)) == nil {
		t.Error("a bake beyond the size limit was stored")
	}
	for i := range maxStoredBakes + 1 {
		if err := m.writeBake(fmt.Sprint(bakePrefix, i), nil); (err == nil) != (i < maxStoredBakes) {
			t.Fatalf("bake %d: %v", i, err)
		}
	}
	if err := m.writeBake(bakePrefix+"0", nil); err != nil {
		t.Errorf("replacing a bake at the limit: %v", err)
	}
}

func TestDamagedAndEndedBakesAreDeleted(t *testing.T) {
	m := monitorWithDir(t)
	for i, text := range []string{"", `{"id":`, "null", `{"ends_by":"2001-01-01T00:00:00Z"}`, `{"ends_by":"9999-01-01T00:00:00Z"}`} {
		if err := m.writeBake(fmt.Sprint(bakePrefix, i), []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if resumed := m.resumeBakes(); len(resumed) > 0 || len(m.bakeFiles()) > 0 {
		t.Errorf("%d bakes continue, and the files %q remain", len(resumed), m.bakeFiles())
	}
}

package barrier_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/barrier"
)

func TestHostDefaults(t *testing.T) {
	var host barrier.HostDefaults
	const want = "sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
	if d, err := host.Digest([]byte("abc")); d != want || err != nil {
		t.Errorf("Digest() = %s, %v; want %s", d, err, want)
	}
	if h, err := host.Converged(t.Context()); !h.Converged || err != nil {
		t.Errorf("Converged() = %+v, %v; want healthy", h, err)
	}
}

package testport_test

import (
	"net"
	"os/exec"
	"sync"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testport"
)

// TestReserve: ports differ although nobody listens on them yet, are free for both transports, and are none that the kernel gives away.
func TestReserve(t *testing.T) {
	seen := map[string]bool{}
	for range 500 {
		addr, release, err := testport.Reserve()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(release)
		if seen[addr] {
			t.Fatalf("%s was given twice", addr)
		}
		seen[addr] = true
		a, err := net.ResolveTCPAddr("tcp", addr)
		if err != nil || a.Port < 18_000 || a.Port >= 32_768 {
			t.Fatalf("%s, %v", addr, err)
		}
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
		u, err := net.ListenPacket("udp", addr)
		if err != nil {
			t.Fatal(err)
		}
		_ = u.Close()
	}
}

// A child process has a copy of every socket of its parent until it executes its program.
func TestReservedPortIsFreeWhileProcessesStart(t *testing.T) {
	var starters sync.WaitGroup
	t.Cleanup(starters.Wait)
	for range 4 {
		starters.Go(func() {
			for t.Context().Err() == nil {
				_ = exec.Command("sh", "-c", ":").Run() // only the start matters
			}
		})
	}
	for range 500 {
		addr, release, err := testport.Reserve()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(release)
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
	}
}

//go:build unix

package durable

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestCloseUnlocksWhileAChildHasTheFile(t *testing.T) {
	path := t.TempDir()
	for range 2 {
		d, err := Open(path)
		if err != nil {
			t.Fatal(err)
		}
		inherited, err := unix.Dup(int(d.lock.Fd()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Close(inherited) })
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

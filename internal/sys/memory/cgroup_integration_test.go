//go:build integration

package memory

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"testing/fstest"
)

// The test runs itself in a user namespace, where it can make a mock of /proc and /sys its root.
func TestIntegrationLimitIsTheLowestOfTheCgroups(t *testing.T) {
	const rootVariable = "MOCK_ROOT"
	if root := os.Getenv(rootVariable); root != "" {
		if err := syscall.Chroot(root); err != nil {
			t.Fatal(err)
		}
		if got := residentLimit(); got != 512<<20 {
			t.Fatalf("got %d MiB, want 512", got>>20)
		}
		return
	}
	const (
		v2 = "30 24 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw"
		v1 = "30 24 0:26 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory"
	)
	for name, tc := range map[string]struct {
		mount, group string
		files        map[string]string
	}{
		"container": {v2, "0::/", map[string]string{"memory.max": "536870912"}},
		"service":   {v2, "0::/slice/gdn", map[string]string{"slice/memory.max": "max", "slice/gdn/memory.max": "536870912"}},
		"slice":     {v2, "0::/slice/gdn", map[string]string{"slice/memory.max": "536870912", "slice/gdn/memory.max": "936870912"}},
		"version 1": {v1, "4:memory:/gdn", map[string]string{
			"memory/gdn/memory.limit_in_bytes": "936870912", "memory/gdn/memory.stat": "hierarchical_memory_limit 536870912",
		}},
	} {
		mock := fstest.MapFS{"proc/self/mountinfo": {Data: []byte(tc.mount + "\n")}, "proc/self/cgroup": {Data: []byte(tc.group + "\n")}}
		for path, text := range tc.files {
			mock["sys/fs/cgroup/"+path] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		root := t.TempDir()
		if err := os.CopyFS(root, mock); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("unshare", "--map-root-user", os.Args[0], "-test.run", t.Name())
		cmd.Env = append(os.Environ(), rootVariable+"="+root)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}

//go:build unix

package joinhost

import (
	"io/fs"
	"os"
	"syscall"
)

// restoreOwner gives a file that root has replaced back to the node's user.
func restoreOwner(path string, before fs.FileInfo) error {
	owner, ok := before.Sys().(*syscall.Stat_t)
	if !ok || int(owner.Uid) == os.Geteuid() {
		return nil
	}
	return os.Lchown(path, int(owner.Uid), int(owner.Gid))
}

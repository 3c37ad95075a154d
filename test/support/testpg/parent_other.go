//go:build !linux

package testpg

import "syscall"

// endWithParent does nothing, because parent-death signals are used only on Linux.
func endWithParent(*syscall.SysProcAttr) {}

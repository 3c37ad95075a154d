//go:build !linux

package testproc

import "syscall"

// endWithParent does nothing, because parent-death signals are used only on Linux.
func endWithParent(*syscall.SysProcAttr) {}

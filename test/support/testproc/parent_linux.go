package testproc

import "syscall"

// endWithParent asks the kernel to kill the child when the thread that starts it ends.
func endWithParent(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGKILL }

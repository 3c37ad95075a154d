// Package testproc runs servers as child processes, for tests and benchmarks.
package testproc

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// A Process is a running command. On Linux it is killed if this process dies.
type Process struct {
	Name   string
	Cmd    *exec.Cmd
	Output *Output         // standard output and standard error
	Ended  <-chan struct{} // closed after Cmd.Wait has returned
}

// Command returns a command whose only GUARDYN_ variables are those in env.
func Command(program string, env []string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env = Environ(env...)
	return cmd
}

// Environ returns this process's environment without GUARDYN_ variables, followed by extra.
func Environ(extra ...string) []string {
	var env []string
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "GUARDYN_") {
			env = append(env, variable)
		}
	}
	return append(env, extra...)
}

// Start starts cmd and kills it when the test ends. If the test failed, it logs the output.
func Start(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	p, err := Launch(name, cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Logf("--- output of %s\n%s", name, p.Output)
		}
	})
	return p
}

// Launch starts cmd outside a test. The caller must call Kill or Stop.
func Launch(name string, cmd *exec.Cmd) (*Process, error) {
	started, ended := make(chan error), make(chan struct{})
	p := &Process{Name: name, Cmd: cmd, Output: &Output{}, Ended: ended}
	cmd.Stdout, cmd.Stderr = p.Output, p.Output
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	endWithParent(cmd.SysProcAttr)
	go func() {
		defer close(ended)
		// The kernel kills the child when the thread that started it exits, so keep that thread.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		if started <- err; err == nil {
			_ = cmd.Wait() // the result is in cmd.ProcessState
		}
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	return p, nil
}

// Await calls ready until it returns nil. It fails if the process exits first, or after
// testwait.Timeout.
func (p *Process) Await(ready func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
	defer cancel()
	err := testwait.Poll(ctx, func() error {
		if p.Exited() {
			cancel()
		}
		return ready()
	})
	switch {
	case err == nil:
		return nil
	case p.Exited():
		return fmt.Errorf("%s ended before it was ready (%s):\n%s", p.Name, p.Cmd.ProcessState, p.Output)
	}
	return fmt.Errorf("%s is not ready: %w\n%s", p.Name, err, p.Output)
}

// Exited reports whether the process has ended.
func (p *Process) Exited() bool {
	select {
	case <-p.Ended:
		return true
	default:
		return false
	}
}

// Kill sends SIGKILL and waits for the process to end.
func (p *Process) Kill() {
	p.signal(syscall.SIGKILL)
	<-p.Ended
}

// Stop sends SIGTERM, waits up to grace for the process to end, and then calls Kill.
func (p *Process) Stop(grace time.Duration) {
	p.signal(syscall.SIGTERM)
	select {
	case <-p.Ended:
	case <-time.After(grace):
	}
	p.Kill()
}

// signal signals the process, or its whole group if it was started with Setpgid. It ignores errors,
// which only mean that the process has ended.
func (p *Process) signal(s syscall.Signal) {
	if p.Cmd.SysProcAttr.Setpgid {
		_ = syscall.Kill(-p.Cmd.Process.Pid, s)
	} else {
		_ = p.Cmd.Process.Signal(s)
	}
}

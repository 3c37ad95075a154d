package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

// A result accumulates the failures and the cost of commands.
type result struct {
	err          error
	elapsed, cpu time.Duration
}

// run runs cmd, and reports whether it succeeded.
func (r *result) run(label string, cmd *exec.Cmd) bool {
	err := cmd.Run()
	if state := cmd.ProcessState; state != nil {
		r.cpu += state.UserTime() + state.SystemTime()
	}
	if err != nil {
		r.err = errors.Join(r.err, fmt.Errorf("%s: %w", label, err))
	}
	return err == nil
}

func command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd
}

// whenIdle returns a command like cmd that runs only while a core is idle, and writes to w.
func whenIdle(cmd *exec.Cmd, w io.Writer) *exec.Cmd {
	idle := exec.Command("chrt", append([]string{"--idle", "0"}, cmd.Args...)...)
	idle.Env, idle.Stdout, idle.Stderr = cmd.Env, w, w
	return idle
}

// output returns what a program prints, without the last newline.
func output(program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", program, err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}

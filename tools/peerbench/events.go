package main

import (
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
)

// The names of events in perf-stat(1).
const (
	callEvent   = "raw_syscalls:sys_enter"
	switchEvent = "context-switches"
)

// events holds a server's system calls and context switches per request.
type events struct{ calls, switches float64 }

// countEvents runs a load generator while perf observes the server.
func countEvents(s server, generate func(server) (load, error)) (events, error) {
	stop, err := startPerf(s.Cmd.Process.Pid)
	if err != nil {
		return events{}, fmt.Errorf("count system calls with perf, which needs root: %w", err)
	}
	l, loadErr := generate(s)
	report, perfErr := stop()
	if err := errors.Join(loadErr, perfErr); err != nil {
		return events{}, err
	}
	calls, callErr := parsePerf(report, callEvent)
	switches, switchErr := parsePerf(report, switchEvent)
	return events{calls / l.answered, switches / l.answered}, errors.Join(callErr, switchErr)
}

// startPerf returns once perf is counting the events of a process.
func startPerf(pid int) (stop func() (report string, err error), err error) {
	// perf counts while its command runs. This one prints a line, and then waits for its input to end.
	cmd := exec.Command("perf", "stat", "-x,", "-e", callEvent+","+switchEvent, "-p", strconv.Itoa(pid),
		"--", "sh", "-c", "echo; exec cat")
	var report strings.Builder
	cmd.Stderr = &report
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	stop = func() (string, error) {
		closeErr := in.Close()
		waitErr := cmd.Wait()
		return report.String(), errors.Join(closeErr, waitErr)
	}
	if _, err := io.ReadFull(out, make([]byte, 1)); err != nil {
		text, exitErr := stop()
		return nil, errors.Join(exitErr, errors.New(text))
	}
	return stop, nil
}

// parsePerf returns an event's count from lines that begin with a count, a unit and an event.
func parsePerf(report, event string) (float64, error) {
	for line := range strings.Lines(report) {
		fields := strings.Split(line, ",")
		if len(fields) > 2 && fields[2] == event {
			return strconv.ParseFloat(fields[0], 64)
		}
	}
	return 0, fmt.Errorf("perf did not count %s:\n%s", event, report)
}

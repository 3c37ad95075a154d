package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// readyTimeout limits the wait for a server's response.
const readyTimeout = 30 * time.Second

// clockTick is the unit of /proc/PID/stat: USER_HZ is 100 on every Linux that Go runs on.
const clockTick = 10 * time.Millisecond

// process is a running server. It leads a process group that includes its children.
type process struct{ *testproc.Process }

// launch starts a program in the benchmark directory and registers it for bench.stop.
func (b *bench) launch(name string, env []string, program string, args ...string) (*process, error) {
	cmd := testproc.Command(program, env, args...)
	cmd.Dir, cmd.SysProcAttr = b.dir, &syscall.SysProcAttr{Setpgid: true}
	started, err := testproc.Launch(name, cmd)
	if err != nil {
		return nil, err
	}
	p := &process{started}
	b.processes = append(b.processes, p)
	return p, nil
}

func (p *process) stop() { p.Stop(5 * time.Second) }

// cpu returns the user and system CPU time of the process group.
func (p *process) cpu() (sum time.Duration, _ error) {
	members, err := p.members()
	for _, used := range members {
		sum += used
	}
	return sum, err
}

// resident returns the resident memory of the process group in bytes.
func (p *process) resident() (sum int64, _ error) {
	members, err := p.members()
	for dir := range members {
		raw, err := os.ReadFile(filepath.Join(dir, "statm"))
		if err != nil {
			return 0, err
		}
		var size, pages int64
		if _, err := fmt.Sscan(string(raw), &size, &pages); err != nil {
			return 0, err
		}
		sum += pages * int64(os.Getpagesize())
	}
	return sum, err
}

// members returns the CPU time of each process in the group, by its directory in /proc. It fails if
// the leader has exited.
func (p *process) members() (map[string]time.Duration, error) {
	if p.Exited() {
		return nil, fmt.Errorf("%s has ended:\n%s", p.Name, p.Output)
	}
	stats, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		return nil, err
	}
	members := map[string]time.Duration{}
	for _, name := range stats {
		raw, err := os.ReadFile(name)
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue // the process has exited
		} else if err != nil {
			return nil, err
		}
		group, used, err := parseStat(string(raw))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if group == p.Cmd.Process.Pid {
			members[filepath.Dir(name)] = used
		}
	}
	return members, nil
}

// parseStat extracts the process group and CPU time (fields 5, 14 and 15) from a proc_pid_stat(5)
// line. The name in field 2 may contain any character, so parsing starts after the last
// parenthesis.
func parseStat(line string) (group int, used time.Duration, err error) {
	end := strings.LastIndexByte(line, ')')
	if end < 0 {
		return 0, 0, errors.New("missing process name")
	}
	fields := strings.Fields(line[end+1:])
	if len(fields) < 13 {
		return 0, 0, fmt.Errorf("%d fields after the name, want at least 13", len(fields))
	}
	var n [3]int64
	for i, at := range []int{2, 11, 12} {
		if n[i], err = strconv.ParseInt(fields[at], 10, 64); err != nil {
			return 0, 0, err
		}
	}
	return int(n[0]), time.Duration(n[1]+n[2]) * clockTick, nil
}

// find looks for a program in the -bin directory, PATH and the sbin directories.
func (b *bench) find(program string) (string, error) {
	dirs := append([]string{b.bin}, filepath.SplitList(os.Getenv("PATH"))...)
	for _, dir := range append(dirs, "/usr/sbin", "/usr/local/sbin") {
		path, err := filepath.Abs(filepath.Join(dir, program))
		if err != nil {
			return "", err
		}
		if path, err = exec.LookPath(path); err == nil {
			return path, nil
		}
	}
	return "", errors.New("not installed")
}

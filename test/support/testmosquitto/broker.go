// Package testmosquitto runs a Mosquitto broker for tests. It can wait for log lines, and provides
// a proxy that drops connections and an MQTT client independent of the bridge's.
package testmosquitto

import (
	"bufio"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/suite"
	"github.com/guardyn-edge/guardyn/test/support/testport"
)

// Patience is how long a test waits for something that should happen soon.
const Patience = 90 * time.Second

// Broker is a running Mosquitto process.
type Broker struct {
	Addr string // host:port, MQTT
	dir  string

	mu    sync.Mutex
	cmd   *exec.Cmd
	ended chan struct{}
	lines []string
	more  chan struct{} // closed and replaced with each line
}

// find locates the mosquitto binary in PATH or /usr/sbin.
func find() (string, error) {
	if path, err := exec.LookPath("mosquitto"); err == nil {
		return path, nil
	}
	return exec.LookPath("/usr/sbin/mosquitto")
}

// Start runs a broker until the test ends. The config lines are appended to the default
// configuration. The test fails if Mosquitto is not installed.
func Start(t testing.TB, config ...string) *Broker {
	t.Helper()
	if err := suite.Require("Mosquitto"); err != nil {
		t.Fatal(err)
	}
	program, err := find()
	if err != nil {
		t.Fatal("mosquitto is not installed: run tools/scripts/need.sh mosquitto")
	}
	b := &Broker{Addr: FreeAddr(t), dir: t.TempDir(), more: make(chan struct{})}
	_, port, _ := net.SplitHostPort(b.Addr)
	lines := append([]string{
		"listener " + port + " 127.0.0.1", "allow_anonymous true", "log_dest stderr", "log_type all", "connection_messages true",
		"persistence true", "persistence_location " + b.dir + "/", "autosave_interval 1", "autosave_on_changes true", "max_queued_messages 0",
	}, config...)
	if err := os.WriteFile(filepath.Join(b.dir, "mosquitto.conf"), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if os.Geteuid() == 0 {
		if err := os.WriteFile(filepath.Join(b.dir, "mosquitto.conf"), []byte("user root\n"+strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	b.start(t, program)
	t.Cleanup(func() { b.stop(syscall.SIGKILL) })
	return b
}

// URL returns the broker's mqtt:// URL.
func (b *Broker) URL() string { return "mqtt://" + b.Addr }

func (b *Broker) start(t testing.TB, program string) {
	t.Helper()
	cmd := exec.Command(program, "-c", filepath.Join(b.dir, "mosquitto.conf"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	b.mu.Lock()
	b.cmd, b.ended = cmd, make(chan struct{})
	from := len(b.lines)
	ended := b.ended
	b.mu.Unlock()
	go func() {
		defer close(ended)
		for s := bufio.NewScanner(out); s.Scan(); {
			b.log(s.Text())
		}
		_ = cmd.Wait()
	}()
	b.await(t, from, "running")
}

func (b *Broker) log(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lines = append(b.lines, line)
	close(b.more)
	b.more = make(chan struct{})
}

func (b *Broker) stop(s syscall.Signal) {
	b.mu.Lock()
	cmd, ended := b.cmd, b.ended
	b.cmd = nil
	b.mu.Unlock()
	if cmd != nil {
		_ = cmd.Process.Signal(s)
		<-ended
	}
}

// Kill stops the broker with SIGKILL.
func (b *Broker) Kill() { b.stop(syscall.SIGKILL) }

// Restart starts a killed broker again with its persisted state.
func (b *Broker) Restart(t testing.TB) {
	t.Helper()
	program, err := find()
	if err != nil {
		t.Fatal(err)
	}
	b.start(t, program)
}

// Mark returns the current log position.
func (b *Broker) Mark() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.lines)
}

// Await waits for a log line after mark that contains all the words, and returns the position after
// it.
func (b *Broker) Await(t testing.TB, mark int, words ...string) int {
	t.Helper()
	return b.await(t, mark, words...)
}

func (b *Broker) await(t testing.TB, at int, words ...string) int {
	t.Helper()
	timeout := time.NewTimer(Patience)
	defer timeout.Stop()
	for {
		b.mu.Lock()
		for ; at < len(b.lines); at++ {
			if hasAll(b.lines[at], words) {
				b.mu.Unlock()
				return at + 1
			}
		}
		more, ended := b.more, b.ended
		b.mu.Unlock()
		select {
		case <-more:
		case <-ended:
			t.Fatalf("the broker ended before it said %q:\n%s", words, b.Tail(20))
		case <-timeout.C:
			t.Fatalf("the broker does not say %q:\n%s", words, b.Tail(40))
		}
	}
}

func hasAll(line string, words []string) bool {
	for _, w := range words {
		if !strings.Contains(line, w) {
			return false
		}
	}
	return true
}

// Count returns the number of log lines after mark that contain all the words.
func (b *Broker) Count(mark int, words ...string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := 0
	for _, line := range b.lines[mark:] {
		if hasAll(line, words) {
			n++
		}
	}
	return n
}

// Lines returns the log lines after mark that contain all the words.
func (b *Broker) Lines(mark int, words ...string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out []string
	for _, line := range b.lines[mark:] {
		if hasAll(line, words) {
			out = append(out, line)
		}
	}
	return out
}

// Tail returns the last n log lines.
func (b *Broker) Tail(n int) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.lines[max(0, len(b.lines)-n):], "\n")
}

// FreeAddr reserves an unused loopback address until the test ends.
func FreeAddr(t testing.TB) string {
	t.Helper()
	addr, release, err := testport.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return addr
}

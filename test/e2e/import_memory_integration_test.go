//go:build integration && linux

package e2e_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// cappedMachine serves a site from gdn standalone with 1 GB of memory.
func cappedMachine(t *testing.T) *machine {
	m := newMachine(t, gdn)
	args := append([]string{"-c", `ulimit -d 1000000 && exec "$@"`, "sh", m.binary}, m.standaloneArgs("--allow-origins", "127.0.0.1")...)
	m.server = startBinary(t, "/bin/sh", "standalone", []string{"HOME=" + m.home, "XDG_CONFIG_HOME="}, args...)
	m.awaitLog("Ready.")
	m.gdn("workspace", "set", "default", "--plan", "standard")
	m.publish("http://" + startOrigin(t))
	return m
}

// numberedText returns head, then n lines formatted with their number, then tail.
func numberedText(head, line, tail string, n int) string {
	text := []byte(head)
	for i := range n {
		text = fmt.Appendf(text, line, i)
	}
	return string(text) + tail
}

// refusesFour imports a file four times at once. Each must fail with one of the reasons.
func (m *machine) refusesFour(text string, reasons ...string) {
	m.t.Helper()
	file := m.file("import.txt", text)
	var imports sync.WaitGroup
	for range 4 {
		imports.Go(func() {
			_, err := m.try(nil, "zone", "import", "example.com", file)
			for _, reason := range reasons {
				if err != nil && strings.Contains(err.Error(), reason) {
					return
				}
			}
			m.t.Errorf("got %.300v, want one of %q", err, reasons)
		})
	}
	m.must(postPage(m.client(false, false), "https"))
	imports.Wait()
	m.must(postPage(m.client(false, false), "https"))
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.server.Cmd.Process.Pid))
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	m.t.Logf("peak memory so far: %s kB", strings.Fields(peak)[0])
}

func TestIntegrationLargeImportsAreRefusedWithinMemory(t *testing.T) {
	t.Parallel()
	m := cappedMachine(t)
	million := numberedText("$TTL 300\n", "h%d A 192.0.2.1\n", "", 1_000_000)
	m.refusesFour(million, "the plan allows 10000 records")
	m.refusesFour(numberedText("", "---\nname: h%d.example.com.\ntype: A\nttl: 1\nrrdatas: [192.0.2.1]\n", "", 20_000),
		"the plan allows 10000 records")
	m.refusesFour(numberedText("[", `{"name":"h%d.example.com.","type":"A","ttl":1,"rrdatas":["192.0.2.1"]},`, "", 20_000),
		"the plan allows 10000 records")

	m.gdn("workspace", "plan", "set", "large", "records=1000000")
	m.gdn("workspace", "set", "default", "--plan", "large")
	m.refusesFour(million, "existing records count", "other imports or syncs")
	m.refusesFour("$TTL 300\n$GENERATE 1-60000 h$ TXT "+strings.Repeat("x", 60_000)+"\n", "MiB of memory", "busy")
	m.gdn("zone", "import", "example.com", m.file("small.zone", "small 300 A 192.0.2.1\n"))
}

func TestIntegrationCollectorKnowsTheMemoryLimit(t *testing.T) {
	t.Parallel()
	m := cappedMachine(t)
	resp, err := http.Get("http://" + m.admin + "/metrics")
	m.must(err)
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	m.must(err)
	_, value, _ := strings.Cut(string(metrics), "\ngo_gc_gomemlimit_bytes ")
	var limit float64
	if _, err := fmt.Sscan(value, &limit); err != nil || limit < 400e6 || limit > 600e6 {
		t.Errorf("the collector's limit is %g (%v), want about half of 1 GB", limit, err)
	}
}

func TestIntegrationStalledUploadsLeaveMemoryForOtherWorkspaces(t *testing.T) {
	t.Parallel()
	m := cappedMachine(t)
	m.gdn("workspace", "create", "other")
	m.gdn("user", "create", "ed@example.com")
	m.gdn("user", "grant", "ed@example.com", "other", "editor")
	token := regexp.MustCompile(`gdn_\S+`).FindString(m.gdn("token", "create", "uploads", "--user", "ed@example.com", "--workspace", "other"))
	post := func(size int, body string) net.Conn {
		c, err := net.Dial("tcp", m.api)
		m.must(err)
		t.Cleanup(func() { _ = c.Close() })
		_, _ = fmt.Fprintf(c, "POST /v1/sync/diff HTTP/1.1\r\nHost: api\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
			token, size, body) // the server may refuse it early
		return c
	}
	padding := strings.Repeat(" ", 60<<20)
	stalled := []net.Conn{post(len(padding)+1, padding), post(len(padding)+1, padding)}
	m.gdn("zone", "import", "example.com", m.file("zone", numberedText("$TTL 300\n", "h%d A 192.0.2.1\n", "", 5000)))

	// The first upload may still be in socket buffers when the second starts, so either can lose.
	var statuses []string
	for _, c := range stalled {
		_, _ = io.WriteString(c, " ")
		status := make([]byte, len("HTTP/1.1 503"))
		_, err := io.ReadFull(c, status)
		m.must(err)
		statuses = append(statuses, strings.TrimPrefix(string(status), "HTTP/1.1 "))
	}
	if slices.Sort(statuses); !slices.Equal(statuses, []string{"400", "503"}) {
		t.Errorf("two stalled uploads of one workspace got %v, want one read to its end and one refused", statuses)
	}
}

package api_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"testing"
)

func TestSyncLimitsAliasesAcrossFiles(t *testing.T) {
	p := newPlane(t)
	var records strings.Builder
	records.WriteString("records:\n  first: &text {TXT: [" + strings.Repeat("x", 1000) + "]}\n")
	for i := range 1500 {
		fmt.Fprintf(&records, "  host%d: *text\n", i)
	}
	var files []string
	for i := range 3 {
		files = append(files, fmt.Sprintf("zone: z%d.example\n%s", i, &records))
	}
	_, err := p.sync("editor", syncOf(files...))
	if err == nil || !strings.Contains(err.Error(), "expand to more than 4 MiB") || strings.Contains(err.Error(), "1.yaml") {
		t.Errorf("got %v, want the alias limit in the last file only", err)
	}
}

func TestStalledSyncDoesNotTuneTheCollector(t *testing.T) {
	t.Setenv("GOGC", "")
	defer debug.SetGCPercent(debug.SetGCPercent(150))
	p := newPlane(t)
	conn, err := net.Dial("tcp", p.addr)
	p.must(err)
	defer conn.Close()
	fmt.Fprintf(conn, "POST /v1/sync/diff HTTP/1.1\r\nHost: api\r\nAuthorization: Bearer %s\r\n"+
		"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n", p.tokens["viewer"], 8<<20)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	p.must(err)
	if percent := debug.SetGCPercent(150); resp.StatusCode != http.StatusContinue || percent != 150 {
		t.Errorf("got status %d and GC percent %d, want 100 and 150", resp.StatusCode, percent)
	}
}

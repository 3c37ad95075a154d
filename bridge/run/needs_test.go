package run_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func deadLettersIn(path string) string {
	return fmt.Sprintf(`{id: r, from: {session: a, topic: in}, to: {session: b, topic: out}, dead_letter: {file: "file:%s"}}`, path)
}

func TestChangeNeedsItsFilesAndPorts(t *testing.T) {
	dir, b := t.TempDir(), testmosquitto.StartInProcess(t)
	if err := os.WriteFile(filepath.Join(dir, "half.creds"), []byte("-----BEGIN NATS USER JWT-----\na.b.c\n------END NATS USER JWT------\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(testmosquitto.FreeAddr(t))
	with := func(session, file string) string {
		return strings.Replace(doc(b.URL(), b.URL(), deadLettersIn(file)), "routes:", "  - {"+session+"}\nroutes:", 1)
	}
	own := "kind: http, listen: 127.0.0.1:" + port
	m := start(t, run.Options{Secrets: session.Secrets(dir)}, with("id: c, "+own, "dead.jsonl")).converge()
	for text, want := range map[string]string{
		with("id: c, "+own, "missing/dead.jsonl"):                                                         "route r: dead_letter",
		with("id: c, "+own, "half.creds/dead.jsonl"):                                                      "route r: dead_letter",
		with("id: c, "+own, "."):                                                                          "route r: dead_letter",
		with("id: c, kind: http, listen: "+b.Addr, "dead.jsonl"):                                          "session c: listen",
		with(`id: c, kind: nats, url: "nats://`+b.Addr+`", credentials: "file:half.creds"`, "dead.jsonl"): "session c: credentials",
		with("id: renamed, "+own, "other.jsonl"):                                                          "",
	} {
		p, err := m.Prepare(t.Context(), parse(t, text))
		if err == nil {
			p.Discard()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q for\n%s", err, want, text)
		}
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("the checks left %v", files)
	}
}

func TestStoredDocumentStartsWithoutItsDeadLetterDirectory(t *testing.T) {
	dir, b := filepath.Join(t.TempDir(), "missing"), testmosquitto.StartInProcess(t)
	m := start(t, run.Options{}, doc(b.URL(), b.URL(), deadLettersIn(dir+"/dead.jsonl")))
	testwait.Until(t, "the route is degraded", func() bool { return strings.Contains(m.route("r").Detail, dir) })
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	m.converge()
}

package cli_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/test/support/testtext"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func TestBridgeResend(t *testing.T) {
	t.Parallel()
	received := make(chan string, 100)
	// Any process can connect to the port, so only requests for the session's path count.
	mux := http.NewServeMux()
	mux.HandleFunc("/letters/", func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); string(body) == "bad" {
			w.WriteHeader(http.StatusUnprocessableEntity)
		} else {
			received <- string(body)
		}
	})
	hook := httptest.NewServer(mux)
	defer hook.Close()
	dir := t.TempDir()
	document := fmt.Sprintf(`sessions: [{id: a, kind: mqtt, url: "mqtt://127.0.0.1:1"}, {id: b, kind: http, url: %q}]
routes: [{id: r, from: {session: a, topic: x, qos: 0}, to: {session: b}, dead_letter: {file: "file:dead.jsonl"}}]`, hook.URL+"/letters")
	if err := os.WriteFile(filepath.Join(dir, "bridge.yaml"), []byte(document), 0o600); err != nil {
		t.Fatal(err)
	}
	url, _ := startBridgeCommand(t, []string{"GUARDYN_BRIDGE_TOKEN=right"}, "--source", "file:"+filepath.Join(dir, "bridge.yaml"), "--secrets-dir", dir)
	gdn := func(token, stdin string, args ...string) (stdout, stderr string, code int) {
		var out, errs strings.Builder
		environ := []string{"GUARDYN_BRIDGE_TOKEN=" + token, "GUARDYN_BRIDGE_URL=" + url}
		code = cli.Run(t.Context(), append([]string{"bridge"}, args...), cli.Env{Stdin: strings.NewReader(stdin), Stdout: &out, Stderr: &errs, Environ: environ})
		return out.String(), errs.String(), code
	}
	testwait.Until(t, "the status warns of the source", func() bool {
		out, _, _ := gdn("", "", "status")
		return strings.Contains(out, "warning    routes.r.from.qos: the broker does not redeliver")
	})

	const good, bad = `{"route":"r","topic":"x","qos":1,"text":"süß"}` + "\n", `{"route":"r","topic":"x","qos":1,"text":"bad"}` + "\n"
	for encoding, data := range testtext.Encodings(bad + "\n" + good) {
		out, errs, code := gdn("right", string(data), "resend", "-")
		if code != 1 || out != bad || !strings.Contains(errs, "input:1: refused: the server returned 422") || !strings.Contains(errs, "delivered 1 of 2") {
			t.Fatalf("%s: exit status %d, output %q, errors %q", encoding, code, out, errs)
		}
		if got := <-received; got != "süß" {
			t.Errorf("%s: the target received %q", encoding, got)
		}
	}
	if out, errs, code := gdn("wrong", good+bad, "resend", "-"); code != 1 || out != good+bad || len(received) > 0 {
		t.Errorf("with a wrong token: exit status %d, output %q, errors %q", code, out, errs)
	}
	if stored, _ := os.ReadFile(filepath.Join(dir, "dead.jsonl")); len(stored) > 0 {
		t.Errorf("a letter was stored again: %s", stored)
	}
}

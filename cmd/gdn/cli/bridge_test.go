package cli_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// startBridgeCommand runs gdn bridge in this process until the test ends, and returns its control surface's URL and what it
// ended with, after stop.
func startBridgeCommand(t *testing.T, environ []string, args ...string) (url string, stop func() int) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	r, w := io.Pipe()
	ended := make(chan int, 1)
	args = append([]string{"bridge", "--listen", "127.0.0.1:0", "--state-dir", t.TempDir()}, args...)
	go func() {
		code := cli.Run(ctx, args, cli.Env{Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: w, Environ: environ})
		w.Close()
		ended <- code
	}()
	stop = func() int {
		cancel()
		code := <-ended
		ended <- code
		return code
	}
	t.Cleanup(func() { stop() })
	lines, log := bufio.NewScanner(r), ""
	answers := regexp.MustCompile(`bridge admin API is listening.*control=(\S+)`)
	for lines.Scan() {
		log += lines.Text() + "\n"
		if m := answers.FindStringSubmatch(lines.Text()); m != nil {
			go func() { _, _ = io.Copy(io.Discard, r) }()
			return "http://" + m[1], stop
		}
	}
	t.Fatalf("gdn bridge ended: %s", log)
	return "", nil
}

// TestBridge: a member of a cohort of one on a file and SQLite, driven by the commands.
func TestBridge(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, store := filepath.Join(dir, "bridge.yaml"), "sqlite:"+filepath.Join(dir, "rollouts.db")
	document := func(version, session string) string {
		return "version: " + version + "\nbridge: {deployment_mode: clustered, cluster: {rollout: coordinated, members: [node-a]}}\nsessions:\n  - {id: " + session + ", kind: nats, url: \"nats://127.0.0.1:1\"}\n"
	}
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	environ := []string{"GUARDYN_BRIDGE_TOKEN=let me in", "GUARDYN_BRIDGE_ROLLOUT_STORE=" + store}
	gdn := func(args ...string) (string, int) {
		var out, errs strings.Builder
		code := cli.Run(t.Context(), append([]string{"bridge"}, args...), cli.Env{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs, Environ: environ})
		return out.String() + errs.String(), code
	}
	if out, code := gdn("migrate"); code != 0 {
		t.Fatal(out)
	}
	url, stop := startBridgeCommand(t, environ, "--source", "file:"+file, "--member-id", "node-a", "--state-dir", filepath.Join(dir, "state"),
		"--initial", write("first.yaml", document("40", "a")))
	environ = append(environ, "GUARDYN_BRIDGE_URL="+url)
	status := func(want string) {
		t.Helper()
		tick := time.NewTicker(50 * time.Millisecond)
		defer tick.Stop()
		for end := time.Now().Add(time.Minute); ; <-tick.C {
			out, _ := gdn("status")
			if regexp.MustCompile(want).MatchString(out) {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("status is\n%s\nwant %s", out, want)
			}
		}
	}
	status(`(?s)state +active, ready\nruns +version 1 \(coordinated\), sha256:.*baseline +skipped: .*SESSION +KIND +STATE.*a +nats +connecting`)
	next := write("next.yaml", document("1", "b"))
	if out, code := gdn("plan", next); code != 0 || !strings.Contains(out, "start b; stop a") || !strings.Contains(out, "every member applies it, or none") {
		t.Errorf("plan ended with %d: %s", code, out)
	}
	if out, code := gdn("put", next); code != 0 || !strings.Contains(out, "saved version 2: underway: generation 1") {
		t.Errorf("put ended with %d: %s", code, out)
	}
	status(`runs +version 2 `)
	if out, code := gdn("put", next); code != 1 || !strings.Contains(out, "set version: 2 in the file") {
		t.Errorf("put of an old version ended with %d: %s", code, out)
	}
	if out, code := gdn("put", write("roster.yaml", strings.Replace(document("2", "b"), "[node-a]", "[node-a, node-b]", 1))); code != 1 || !strings.Contains(out, "bridge.cluster.members") {
		t.Errorf("put of another roster ended with %d: %s", code, out)
	}
	if out, code := gdn("status", "--json"); code != 0 || !strings.Contains(out, `"baseline_outcome": "skipped"`) {
		t.Errorf("status ended with %d: %s", code, out)
	}
	if out, code := gdn("abort"); code != 1 || !strings.Contains(out, "no rollout is in progress") {
		t.Errorf("abort ended with %d: %s", code, out)
	}
	if out, code := gdn("undo", "--wait"); code != 0 || !strings.Contains(out, "- sessions.b") || !strings.Contains(out, "applied version 3") {
		t.Errorf("undo ended with %d: %s", code, out)
	}
	if out, code := gdn("export"); code != 0 || out != document("3", "a") {
		t.Errorf("export ended with %d: %s", code, out)
	}
	write("bridge.yaml", "version: 4\nsessions: oops\n")
	status(`source .*\n +refuse`)
	exported, _ := gdn("export")
	if out, code := gdn("put", write("exported.json", exported), "--wait"); code != 0 || !strings.Contains(out, "applied version 5") {
		t.Errorf("put of the exported document ended with %d: %s\n%s", code, out, exported)
	}
	// The document is taken away: the process ends, to be replaced.
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the bridge ends", func() bool {
		out, _ := gdn("status")
		return strings.Contains(out, "is a bridge running there")
	})
	if code := stop(); code != 1 {
		t.Errorf("ended with %d", code)
	}
}

func TestSingleBridgeWarnsOfAHarmfulChange(t *testing.T) {
	t.Parallel()
	broker, dir := testmosquitto.StartInProcess(t), t.TempDir()
	first := fmt.Sprintf(`version: 1
sessions: [{id: a, kind: mqtt, url: %q}, {id: b, kind: mqtt, url: %[1]q}]
routes: [{id: r, from: {session: a, topic: in}, to: {session: b, topic: out}}]`, broker.URL())
	file, environ := filepath.Join(dir, "bridge.yaml"), []string{"GUARDYN_BRIDGE_TOKEN=let me in"}
	if err := os.WriteFile(file, []byte(first), 0o600); err != nil {
		t.Fatal(err)
	}
	url, stop := startBridgeCommand(t, environ, "--source", "file:"+file, "--state-dir", dir)
	defer stop()
	broker.Await(t, 0, "Sending SUBACK")
	client := testmosquitto.Dial(t, broker.Addr, "out")
	for range 20 {
		client.Publish("in", `{"c": 1}`)
	}
	client.AwaitCount(20)
	next := strings.Replace(first, "id: r", "id: r, filter: payload.c > 5.0", 1)
	const warning = `warning: route r: the filter excludes all 20 messages`
	for _, step := range [][2]string{
		{"plan -", `\+ routes.r.filter  "payload.c > 5.0".*` + warning},
		{"put - --wait --accept=excluded:r", `applied version 2.*untested`},
		{"undo --wait", `applied version 3`},
		{"undo --wait", `nothing was changed.*version 3 is the result`},
		{"undo --again", `saved version 4.*` + warning},
	} {
		var out strings.Builder
		env := cli.Env{Stdin: strings.NewReader(next), Stdout: &out, Stderr: &out, Environ: environ}
		code := cli.Run(t.Context(), strings.Fields("bridge "+step[0]+" --url "+url), env)
		if code != 0 || !regexp.MustCompile("(?s)"+step[1]).MatchString(out.String()) {
			t.Errorf("%s ended with %d: %s", step[0], code, &out)
		}
	}
}

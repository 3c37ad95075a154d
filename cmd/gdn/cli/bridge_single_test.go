package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// singleBridge is a standalone bridge whose route has forwarded some readings.
type singleBridge struct {
	t                 *testing.T
	url, source, text string
	client            *testmosquitto.Client
	sent              int
}

func startSingleBridge(t *testing.T, from string) *singleBridge {
	broker := testmosquitto.StartInProcess(t)
	b := &singleBridge{t: t, source: filepath.Join(t.TempDir(), "bridge.yaml"), client: testmosquitto.Dial(t, broker.Addr, "out")}
	b.text = fmt.Sprintf(`version: 1
sessions: [{id: a, kind: mqtt, url: %q}, {id: b, kind: mqtt, url: %[1]q}]
routes: [{id: r, from: {session: a, topic: plant/#, %s}, to: {session: b, topic: out}}]`, broker.URL(), from)
	b.write(b.source)
	b.url, _ = startBridgeCommand(t, []string{"GUARDYN_BRIDGE_TOKEN=right"}, "--source", "file:"+b.source)
	broker.Await(t, 0, "Sending SUBACK to gdn-a")
	b.forwards(20)
	return b
}

func (b *singleBridge) write(path string, replace ...string) string {
	if err := os.WriteFile(path, []byte(strings.NewReplacer(replace...).Replace(b.text)), 0o600); err != nil {
		b.t.Fatal(err)
	}
	return path
}

func (b *singleBridge) forwards(n int) {
	for range n {
		b.client.Publish("plant/oven/temp", `{"c": 20}`)
	}
	b.sent += n
	b.client.AwaitCount(b.sent)
}

func (b *singleBridge) gdn(args ...string) (string, int) {
	var out strings.Builder
	environ := []string{"GUARDYN_BRIDGE_TOKEN=right", "GUARDYN_BRIDGE_URL=" + b.url}
	code := cli.Run(b.t.Context(), args, cli.Env{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out, Environ: environ})
	return out.String(), code
}

func (b *singleBridge) succeeds(args ...string) {
	b.t.Helper()
	if out, code := b.gdn(args...); code != 0 {
		b.t.Fatalf("%s: exit status %d: %s", args, code, out)
	}
}

func TestSingleBridgeRefusesAHarmfulChange(t *testing.T) {
	t.Parallel()
	for cause, tt := range map[string]struct{ old, next, id string }{
		"excludes all 20 messages":          {"id: r,", `id: r, filter: "topic.endsWith('tmp')",`, "excluded:r"},
		"makes 20 of 20 messages fail":      {"id: r,", `id: r, filter: "payload.celsius > 0.0",`, "failing:r"},
		"matches none of its recent topics": {"plant/#", "plnat/#", "silent:r"},
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			b := startSingleBridge(t, "")
			out, code := b.gdn("bridge", "put", b.write(b.source+".next", tt.old, tt.next))
			_, command, offered := strings.Cut(out, "gdn bridge put")
			if code != 1 || !strings.Contains(out, cause) || !offered {
				t.Fatalf("exit status %d: %s", code, out)
			}

			b.write(b.source, tt.old, tt.next)
			testwait.Until(t, "health reports the edited file", func() bool {
				out, _ = b.gdn("bridge", "status")
				return strings.Contains(out, cause)
			})
			b.forwards(5)
			if !strings.Contains(out, "gdn bridge put FILE --accept="+tt.id) {
				t.Errorf("health lacks the command: %s", out)
			}
			b.succeeds(strings.Fields("bridge put" + command)...)
			if out, _ := b.gdn("bridge", "export"); !strings.Contains(out, tt.next) {
				t.Errorf("the accepted change does not run: %s", out)
			}
		})
	}
}

// An undo has no --accept, and its document may come from a release that required less.
func TestSingleBridgeRefusesNoUndo(t *testing.T) {
	t.Parallel()
	b := startSingleBridge(t, "share: g")
	next := b.write(b.source+".next", "plant/#", "plnat/#", "{id: a,", "{id: a, clean_start: true,")
	b.succeeds("bridge", "put", next, "--accept=silent:r")
	b.succeeds("bridge", "undo")
	b.succeeds("bridge", "undo", "--again")
}

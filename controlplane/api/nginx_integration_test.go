//go:build integration

package api_test

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/test/support/testport"
	"github.com/guardyn-edge/guardyn/zone"
)

// startNginx runs nginx in front of upstream and returns its URL.
func startNginx(t *testing.T, upstream, directives string) string {
	addr, release, err := testport.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	dir := t.TempDir()
	err = os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, `
		daemon off; error_log stderr notice; pid pid; events {}
		http {
			access_log off;
			client_body_temp_path tmp; proxy_temp_path tmp;
			fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
			server { listen %s; location / { proxy_pass %s; %s } }
		}`, addr, upstream, directives), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	program, _ := exec.LookPath("nginx")
	cmd := exec.CommandContext(t.Context(), cmp.Or(program, "/usr/sbin/nginx"), "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	stderr, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	var log strings.Builder
	for lines := bufio.NewScanner(stderr); !strings.Contains(lines.Text(), "start worker process"); {
		if !lines.Scan() {
			t.Fatalf("nginx exited:\n%s", &log)
		}
		fmt.Fprintln(&log, lines.Text())
	}
	return "http://" + addr
}

func TestIntegrationNginx(t *testing.T) {
	t.Parallel()
	p := newPlane(t)
	live := p.publish("first")
	through := func(t *testing.T, directives string) *client.Client {
		c, err := client.New(startNginx(t, p.url, directives), p.tokens["operator"], nil)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	for name, directives := range map[string]string{
		"weak":    "gzip on; gzip_types application/json; gzip_min_length 1;",
		"removed": "proxy_hide_header ETag;",
	} {
		t.Run("ETag "+name, func(t *testing.T) {
			_, want, err := p.client("operator").PutList(t.Context(), "example.com", name, zone.List{Kind: "ip"}, client.WriteOptions{})
			if err != nil {
				t.Fatal(err)
			}
			c := through(t, directives)
			if _, got, err := c.List(t.Context(), "example.com", name); err != nil || got != want {
				t.Errorf("revision = %d, %v; want %d", got, err, want)
			}
		})
	}
	t.Run("body limit", func(t *testing.T) {
		file := strings.NewReader(strings.Repeat("; comment\n", 200))
		_, err := through(t, "client_max_body_size 1k;").ImportZone(t.Context(), "example.com", file, client.ImportOptions{})
		if e := wantProblem(t, err, 413, "unexpected_answer"); !strings.Contains(e.Detail, "client_max_body_size") {
			t.Errorf("the error does not name the limit: %v", e)
		}
	})
	t.Run("read timeout", func(t *testing.T) {
		n, err := api.NewNodeClient(startNginx(t, p.url, "proxy_read_timeout 3s;"), p.tokens["node"], nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := n.Poll(t.Context(), nodeproto.Poll{Have: live.Version, Generation: live.Generation, Epoch: 1, Wait: nodeproto.MaxWait})
		if err != nil || got.Artefact != nil {
			t.Errorf("idle poll: new snapshot %t, %v", got.Artefact != nil, err)
		}
	})
}

//go:build integration

package web

import (
	"context"
	"crypto/rand"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/guardyn-edge/guardyn/test/support/testport"
)

func reservedAddress(t *testing.T) string {
	address, release, err := testport.Reserve()
	noError(t, err)
	t.Cleanup(release)
	return address
}

// findProgram looks in PATH and then in dir.
func findProgram(t *testing.T, name, dir string) string {
	for _, candidate := range []string{name, filepath.Join(dir, name)} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Fatalf("%s is not installed; run tools/scripts/need.sh %[1]s", name)
	return ""
}

// startProgram runs a server until the test ends, and waits until readyURL returns 200.
func startProgram(t *testing.T, cmd *exec.Cmd, readyURL string) {
	var output logBuffer
	cmd.Stdout, cmd.Stderr = &output, &output
	noError(t, cmd.Start())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait(); cancel() }()
	t.Cleanup(func() { cmd.Process.Kill(); <-exited })
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 30 * time.Second}
	for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
		if res, err := client.Get(readyURL); err == nil {
			if res.Body.Close(); res.StatusCode == http.StatusOK {
				return
			}
		}
	}
	t.Fatalf("%s did not start: %q", cmd.Path, output.lines())
}

func TestIntegrationS3SignedURLs(t *testing.T) {
	t.Parallel()
	cacheDir, err := os.UserCacheDir()
	noError(t, err)
	address, keys := reservedAddress(t), aws.Credentials{AccessKeyID: "tester", SecretAccessKey: rand.Text()}
	cmd := exec.Command(findProgram(t, "minio", filepath.Join(cacheDir, "guardyn/minio/bin")), "server", "--quiet", "--address", address, t.TempDir())
	cmd.Env = []string{
		"HOME=" + t.TempDir(), "MINIO_ROOT_USER=" + keys.AccessKeyID, "MINIO_ROOT_PASSWORD=" + keys.SecretAccessKey,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_CI_CD=on",
	}
	startProgram(t, cmd, "http://"+address+"/minio/health/cluster")
	n := startNode(t, withSmallCache)
	n.publish(site(address))

	const host = "www.example.com:9000"
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	sign := func(method, path string) string {
		r, err := http.NewRequest(method, "http://"+host+path+"?X-Amz-Expires=600", nil)
		noError(t, err)
		signed, _, err := signer.PresignHTTP(t.Context(), keys, r, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now())
		noError(t, err)
		return strings.TrimPrefix(signed, "http://"+host)
	}
	send := func(method, target, body string, want int) string {
		t.Helper()
		got := n.exchangeRaw(fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s", method, target, host, len(body), body))
		if len(got) != 1 || got[0].status != want {
			t.Fatalf("%s %s: got %+v, want status %d", method, target, got, want)
		}
		return got[0].body
	}
	send("PUT", sign("PUT", "/files"), "", 200)
	for _, key := range []string{"plain.txt", "/leading", "a%20b%2Bc~%3Bd%3D%40", "caf%C3%A9/50%25", "back%5C%5Cslash"} {
		path := "/files/" + key
		send("PUT", sign("PUT", path), key, 200)
		link := sign("GET", path)
		if got := send("GET", link, "", 200); got != key {
			t.Errorf("%s contains %q", key, got)
		}
		send("GET", path, "", 403)
		send("DELETE", sign("DELETE", path), "", 204)
		send("GET", link, "", 404)
	}
}

func TestIntegrationGitPushAndGitweb(t *testing.T) {
	t.Parallel()
	dir, program, n := t.TempDir(), findProgram(t, "git", "/usr/bin"), startNode(t, withSmallCache)
	_, port, _ := net.SplitHostPort(n.Addr().String())
	host := "www.example.com:" + port
	env := []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1", "GIT_PROJECT_ROOT=" + dir, "GIT_HTTP_EXPORT_ALL=1", "GITWEB_CONFIG=" + dir + "/gitweb.conf"}
	write := func(name, content string) { noError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600)) }
	write("gitweb.conf", "$projectroot = '"+dir+"';")
	write(".gitconfig", "[user]\nname=test\nemail=test@example.com\n[init]\ndefaultBranch=main\n[maintenance]\nauto=false\n[receive]\nautogc=false\n"+
		"[http]\nreceivepack=true\npostBuffer=65536\nextraHeader=Host: "+host+"\n")
	git := func(args string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, strings.Fields(args)...)
		cmd.Dir, cmd.Env = dir, env
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", args, err, out)
		}
	}
	mux := http.NewServeMux()
	mux.Handle("/gitweb", &cgi.Handler{Path: "/usr/share/gitweb/gitweb.cgi", Root: "/gitweb", Env: env})
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // CGI needs the length of a chunked push
		r.Body, r.ContentLength, r.TransferEncoding = io.NopCloser(strings.NewReader(string(body))), int64(len(body)), nil
		(&cgi.Handler{Path: program, Args: []string{"http-backend"}, Env: env}).ServeHTTP(w, r)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	n.publish(site(server.Listener.Addr().String()))

	content, remote := make([]byte, 256<<10), "http://"+n.Addr().String()+"/project.git"
	rand.Read(content)
	git("init --bare project.git")
	git("init work")
	write("work/data", string(content))
	git("-C work add data")
	git("-C work commit -m pushed-through-the-node")
	git("-C work push " + remote + " main")
	git("clone " + remote + " copy")
	if got, err := os.ReadFile(filepath.Join(dir, "copy/data")); err != nil || string(got) != string(content) {
		t.Errorf("the clone differs from the push: %v", err)
	}
	index := n.ask("GET", host, "/gitweb")
	link := regexp.MustCompile(`/gitweb\?p=project.git;a=shortlog[^"]*`).FindString(index.body)
	if link == "" {
		t.Fatalf("the index has no link to the log: %+v", index)
	}
	if got := n.ask("GET", host, html.UnescapeString(link)); got.status != 200 || !strings.Contains(got.body, "pushed-through-the-node") {
		t.Errorf("%s: status %d without the commit", link, got.status)
	}
}

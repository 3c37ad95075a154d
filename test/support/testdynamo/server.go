package testdynamo

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/suite"
	"github.com/guardyn-edge/guardyn/test/support/testport"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// maxStarts limits start attempts. Another process may take the chosen port before the server binds
// it.
const maxStarts = 5

// Server is a private, in-memory DynamoDB Local on a random port. It cannot be restricted to
// loopback and listens on all interfaces, so store only test data in it.
type Server struct {
	port    string
	release func() // releases the port reservation
	process *testproc.Process
}

// Start downloads the server if it is not cached, starts it and waits until it is ready. The caller
// must call Stop. On Linux the server also exits if this process dies.
func Start(ctx context.Context) (*Server, error) {
	if err := suite.Require("DynamoDB Local"); err != nil {
		return nil, err
	}
	java, err := exec.LookPath("java")
	if err != nil {
		return nil, errors.New("java is not installed: apt-get install openjdk-17-jre-headless")
	}
	dir, err := serverDirectory(ctx)
	if err != nil {
		return nil, err
	}
	for n := 1; ; n++ {
		s, err := start(ctx, java, dir)
		if err == nil || n == maxStarts || ctx.Err() != nil {
			return s, err
		}
	}
}

func start(ctx context.Context, java, dir string) (*Server, error) {
	addr, release, err := testport.Reserve()
	if err != nil {
		return nil, err
	}
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	s := &Server{port: port, release: release}
	// Tests are short, so tune the JIT and garbage collector for fast startup.
	cmd := exec.Command(java, "-Xmx768m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.library.path="+filepath.Join(dir, "DynamoDBLocal_lib"), "-jar", jar,
		"-port", port, "-inMemory", "-sharedDb", "-disableTelemetry")
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "TZ=UTC", "HOME=" + os.TempDir()}
	if s.process, err = testproc.Launch("DynamoDB Local", cmd); err != nil {
		release()
		return nil, err
	}
	if err := s.process.Await(func() error { return s.ping(ctx) }); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// ping sends a ListTables request.
func (s *Server) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL(), strings.NewReader("{}"))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("X-Amz-Target", "DynamoDB_20120810.ListTables")
	req.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=test/20200101/"+region+"/dynamodb/aws4_request, SignedHeaders=host, Signature=test")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// Stop kills the server, discarding its data.
func (s *Server) Stop() error {
	s.process.Kill()
	s.release()
	return nil
}

// URL returns the server's endpoint.
func (s *Server) URL() string { return "http://127.0.0.1:" + s.port }

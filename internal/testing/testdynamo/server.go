package testdynamo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/guardyn-edge/guardyn/internal/testing/suite"
	"github.com/guardyn-edge/guardyn/internal/testing/testport"
)

// maxStarts limits start attempts. Another process may take the chosen port before the server binds
// it.
const maxStarts = 5

// Server is a private, in-memory DynamoDB Local on a random port. It cannot be restricted to
// loopback and listens on all interfaces, so store only test data in it.
type Server struct {
	port    string
	release func() // releases the port reservation
	process *os.Process
	exited  chan struct{} // closed when the process exits
	log     *tail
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
	s := &Server{port: port, release: release, exited: make(chan struct{}), log: &tail{most: 16 << 10}}
	// Tests are short, so tune the JIT and garbage collector for fast startup.
	cmd := exec.Command(java, "-Xmx768m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Djava.library.path="+filepath.Join(dir, "DynamoDBLocal_lib"), "-jar", jar,
		"-port", port, "-inMemory", "-sharedDb", "-disableTelemetry")
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C", "TZ=UTC", "HOME=" + os.TempDir()}
	cmd.Stdout, cmd.Stderr = s.log, s.log
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	endWithParent(cmd.SysProcAttr)
	started := make(chan error, 1)
	go func() {
		// Pdeathsig fires when the starting thread exits, so keep this thread alive.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait() // the log explains any failure
			close(s.exited)
		}
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start DynamoDB Local: %w", err)
	}
	s.process = cmd.Process
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for !s.answers(ctx) {
		select {
		case <-ticker.C:
		case <-s.exited:
			return nil, fmt.Errorf("DynamoDB Local ended before it answered:\n%s", s.log)
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("wait for DynamoDB Local: %w\n%s", ctx.Err(), s.log), s.Stop())
		}
	}
	return s, nil
}

// answers reports whether a ListTables request succeeds.
func (s *Server) answers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL(), strings.NewReader("{}"))
	if err != nil {
		return false
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("X-Amz-Target", "DynamoDB_20120810.ListTables")
	req.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=test/20200101/"+region+"/dynamodb/aws4_request, SignedHeaders=host, Signature=test")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// Stop kills the server, discarding its data.
func (s *Server) Stop() error {
	err := s.process.Kill()
	if errors.Is(err, os.ErrProcessDone) {
		err = nil
	}
	if err == nil {
		<-s.exited
		s.release()
	}
	return err
}

// URL returns the server's endpoint.
func (s *Server) URL() string { return "http://127.0.0.1:" + s.port }

// tail keeps the end of a log.
type tail struct {
	most int // bytes

	mu   sync.Mutex
	last []byte
}

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = append(t.last, b...)
	if over := len(t.last) - t.most; over > 0 {
		t.last = bytes.Clone(t.last[over:])
	}
	return len(b), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.last)
}

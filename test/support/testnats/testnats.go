// Package testnats starts NATS servers in the test process.
package testnats

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// Start starts a server and waits until it accepts connections. If the server cannot start, the
// test fails at once with the cause. The caller must shut the server down.
func Start(t testing.TB, options *server.Options) *server.Server {
	t.Helper()
	s, err := start(options)
	if err != nil {
		t.Fatalf("start a NATS server: %v", err)
	}
	return s
}

func start(options *server.Options) (*server.Server, error) {
	options.NoSigs = true
	s, err := server.NewServer(options)
	if err != nil {
		return nil, err
	}
	// The server reports a failed start only to its logger.
	fatal := make(fatalLogger, 1)
	s.SetLogger(fatal, false, false)
	s.Start()
	if err := awaitReady(s, fatal); err != nil {
		s.Shutdown()
		s.WaitForShutdown()
		return nil, err
	}
	return s, nil
}

func awaitReady(s *server.Server, fatal <-chan error) error {
	const pollInterval = 50 * time.Millisecond
	deadline := time.After(testwait.Timeout)
	for !s.ReadyForConnections(pollInterval) {
		select {
		case err := <-fatal:
			return err
		case <-deadline:
			return fmt.Errorf("not ready after %s, and no fatal error was logged", testwait.Timeout)
		default:
		}
	}
	return nil
}

// fatalLogger is a server.Logger that delivers the first fatal error and discards everything else.
type fatalLogger chan error

func (l fatalLogger) Fatalf(format string, args ...any) {
	select {
	case l <- fmt.Errorf(format, args...):
	default:
	}
}

func (fatalLogger) Errorf(string, ...any)  {}
func (fatalLogger) Warnf(string, ...any)   {}
func (fatalLogger) Noticef(string, ...any) {}
func (fatalLogger) Debugf(string, ...any)  {}
func (fatalLogger) Tracef(string, ...any)  {}

//go:build !unix

package restart

import (
	"errors"
	"os"
)

var errUnsupported = errors.New("nodes run only on Linux and macOS; use gdn login to manage a remote server")

func notifySignals(_, _ chan<- os.Signal) error { return errUnsupported }

func closeOnExec(int) {}

func duplicate(int) (int, error) { return 0, errUnsupported }

func inheritChannel() *channel { return nil }

func startDetached(_, _ []string, _ []*os.File) (*os.Process, *channel, error) {
	return nil, nil, errUnsupported
}

package launcher

import (
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"
)

// Stderr returns the standard error stream. If that leads to the journal, it marks warnings and errors
// as in sd-daemon(3), so that journalctl -p finds them.
func Stderr() io.Writer {
	// After a reload, JOURNAL_STREAM describes the output of the reload's command instead.
	address, _ := syscall.Getpeername(syscall.Stderr) // nil unless it is a socket
	peer, isUnix := address.(*syscall.SockaddrUnix)
	if !isUnix || !strings.HasPrefix(peer.Name, "/run/systemd/journal") {
		return os.Stderr
	}
	return journal{os.Stderr}
}

// These match the start of a log record, or of a command's message.
var (
	errorLine   = regexp.MustCompile(`^(time=\S+ level=ERROR|error:|hint:) `)
	warningLine = regexp.MustCompile(`^(time=\S+ level=WARN|warning:) `)
)

type journal struct{ io.Writer }

func (j journal) Write(line []byte) (int, error) {
	var prefix []byte
	switch {
	case errorLine.Match(line):
		prefix = []byte("<3>")
	case warningLine.Match(line):
		prefix = []byte("<4>")
	}
	n, err := j.Writer.Write(append(prefix, line...))
	return max(n-len(prefix), 0), err
}

package edgehost

import (
	"os"
	"sync/atomic"
)

// logFile appends to a file that can be reopened after rotation. Only reopen may be called
// concurrently with Write, and it never waits for a blocked write.
type logFile struct {
	path    string
	current *os.File
	next    atomic.Pointer[os.File]
}

func (l *logFile) reopen() error {
	f, err := os.OpenFile(l.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o640)
	if err == nil {
		_ = l.next.Swap(f).Close() // nil or never written
	}
	return err
}

func (l *logFile) file() *os.File {
	if next := l.next.Swap(nil); next != nil {
		_ = l.current.Close() // nil at first
		l.current = next
	}
	return l.current
}

func (l *logFile) Write(p []byte) (int, error) { return l.file().Write(p) }

func (l *logFile) Close() error { return l.file().Close() }

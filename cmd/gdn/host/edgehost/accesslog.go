package edgehost

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
)

const (
	// accessLogStdout is the destination name that selects standard output.
	accessLogStdout = "stdout"
	// accessLogWaiting is the queue capacity in records. Excess records are dropped and counted so
	// that a blocked destination cannot delay requests.
	accessLogWaiting = 8192
	// accessLogWaitingBytes limits the queue's total size, because clients control the length of a
	// record.
	accessLogWaitingBytes = 16 << 20
	// accessLogBuffer is the size of the write buffer in bytes.
	accessLogBuffer = 64 << 10
)

// accessLog writes lines from a background goroutine.
type accessLog struct {
	to      io.WriteCloser
	lines   chan []byte
	bytes   atomic.Int64 // size of the queued records
	dropped atomic.Uint64
	failed  atomic.Uint64

	mu     sync.RWMutex // guards closed and prevents sends on a closed channel
	closed bool
	ended  chan struct{}
}

// openAccessLog opens "stdout" or a file in append mode. It returns nil, nil for an empty
// destination.
func openAccessLog(destination string) (*accessLog, error) {
	switch destination {
	case "":
		return nil, nil
	case accessLogStdout:
		return newAccessLog(keepOpen{os.Stdout}), nil
	}
	f := &logFile{path: destination}
	if err := f.reopen(); err != nil {
		return nil, fmt.Errorf("access log: %w", err)
	}
	return newAccessLog(f), nil
}

// reopen opens the log's path again, if it is a file.
func (l *accessLog) reopen() error {
	if l != nil {
		if f, ok := l.to.(*logFile); ok {
			return f.reopen()
		}
	}
	return nil
}

// keepOpen wraps a writer with a no-op Close.
type keepOpen struct{ io.Writer }

func (keepOpen) Close() error { return nil }

func newAccessLog(to io.WriteCloser) *accessLog {
	l := &accessLog{to: to, lines: make(chan []byte, accessLogWaiting), ended: make(chan struct{})}
	go l.run()
	return l
}

// logger returns a logger that writes to l, or nil if l is nil.
func (l *accessLog) logger(format LogFormat) *slog.Logger {
	if l == nil {
		return nil
	}
	if format == LogCombined {
		return slog.New(combinedHandler{l})
	}
	return slog.New(slog.NewJSONHandler(l, &slog.HandlerOptions{ReplaceAttr: withoutConstants}))
}

// withoutConstants drops slog's level, message and time attributes. The first two never vary, and
// "start" records the request time.
func withoutConstants(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && (a.Key == slog.TimeKey || a.Key == slog.LevelKey || a.Key == slog.MessageKey) {
		return slog.Attr{}
	}
	return a
}

// Write queues one record without blocking. It drops the record if the queue is full.
func (l *accessLog) Write(line []byte) (int, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.closed {
		return len(line), nil
	}
	n := int64(len(line))
	if l.bytes.Add(n) > accessLogWaitingBytes {
		l.bytes.Add(-n)
		l.dropped.Add(1)
		return len(line), nil
	}
	select {
	case l.lines <- append([]byte(nil), line...):
	default:
		l.bytes.Add(-n)
		l.dropped.Add(1)
	}
	return len(line), nil
}

// run writes records until the log is closed, flushing whenever the queue is empty.
func (l *accessLog) run() {
	defer close(l.ended)
	w := bufio.NewWriterSize(l.to, accessLogBuffer)
	for line := range l.lines {
		// Never split a record: the file may be rotated, or shared with another process.
		if len(line) > w.Available() {
			_ = w.Flush() // Write returns the error
		}
		_, err := w.Write(line)
		l.bytes.Add(-int64(len(line)))
		if err == nil && len(l.lines) == 0 {
			err = w.Flush()
		}
		if err != nil {
			l.failed.Add(1)
			w.Reset(l.to) // discard the failed data so later writes can succeed
		}
	}
	if err := w.Flush(); err != nil {
		l.failed.Add(1)
	}
}

// close flushes queued records and closes the destination.
func (l *accessLog) close() error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	if !l.closed {
		l.closed = true
		close(l.lines)
	}
	l.mu.Unlock()
	<-l.ended
	return l.to.Close()
}

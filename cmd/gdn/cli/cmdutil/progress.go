package cmdutil

import (
	"fmt"
	"io"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// ProgressEvery is how often progress is printed, at most.
const ProgressEvery = 200 * time.Millisecond

// ProgressLine is a status line on standard error. It is shown only on a terminal.
type ProgressLine struct {
	w    io.Writer // nil disables output
	last time.Time
}

func (a *Invocation) NewProgressLine() *ProgressLine {
	if !a.StderrIsTerminal {
		return &ProgressLine{}
	}
	return &ProgressLine{w: a.Stderr}
}

// Show replaces the line with text that must not be shorter.
func (l *ProgressLine) Show(format string, args ...any) {
	if l.w != nil && time.Since(l.last) >= ProgressEvery {
		l.last = time.Now()
		fmt.Fprint(l.w, "\r"+safetext.Terminal(fmt.Sprintf(format, args...)))
	}
}

// Done clears the line.
func (l *ProgressLine) Done() {
	if !l.last.IsZero() {
		fmt.Fprint(l.w, "\r\x1b[K")
	}
}

// progress wraps a reader and shows upload progress.
type progress struct {
	io.Reader
	*ProgressLine
	name string
	size int64 // -1: unknown
	sent int64
}

func (a *Invocation) NewProgress(r io.Reader, name string, size int64) *progress {
	return &progress{Reader: r, ProgressLine: a.NewProgressLine(), name: name, size: size}
}

func (p *progress) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	if p.sent += int64(n); p.size > 0 {
		p.Show("%s: %d%% of %d KiB sent", p.name, 100*p.sent/p.size, p.size>>10)
	} else {
		p.Show("%s: %d KiB sent", p.name, p.sent>>10)
	}
	return n, err
}

package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// progressEvery is how often progress is printed, at most.
const progressEvery = 200 * time.Millisecond

// progressLine is a status line on standard error. It is shown only on a terminal.
type progressLine struct {
	w    io.Writer // nil disables output
	last time.Time
}

func (a *app) newProgressLine() *progressLine {
	if !a.StderrIsTerminal {
		return &progressLine{}
	}
	return &progressLine{w: a.Stderr}
}

// show replaces the line with text that must not be shorter.
func (l *progressLine) show(format string, args ...any) {
	if l.w != nil && time.Since(l.last) >= progressEvery {
		l.last = time.Now()
		fmt.Fprint(l.w, "\r"+safetext.Terminal(fmt.Sprintf(format, args...)))
	}
}

// done clears the line.
func (l *progressLine) done() {
	if !l.last.IsZero() {
		fmt.Fprint(l.w, "\r\x1b[K")
	}
}

// progress wraps a reader and shows upload progress.
type progress struct {
	io.Reader
	*progressLine
	name string
	size int64 // -1: unknown
	sent int64
}

func (a *app) newProgress(r io.Reader, name string, size int64) *progress {
	return &progress{Reader: r, progressLine: a.newProgressLine(), name: name, size: size}
}

func (p *progress) Read(b []byte) (int, error) {
	n, err := p.Reader.Read(b)
	if p.sent += int64(n); p.size > 0 {
		p.show("%s: %d%% of %d KiB sent", p.name, 100*p.sent/p.size, p.size>>10)
	} else {
		p.show("%s: %d KiB sent", p.name, p.sent>>10)
	}
	return n, err
}

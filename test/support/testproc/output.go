package testproc

import (
	"slices"
	"sync"
)

// minOutput is the number of bytes that an Output keeps when it discards older ones.
const minOutput = 1 << 20

// Output collects the end of a process's output. It is safe for concurrent use.
type Output struct {
	mu   sync.Mutex
	text []byte
}

func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.text = append(o.text, p...); len(o.text) > 2*minOutput {
		o.text = slices.Delete(o.text, 0, len(o.text)-minOutput)
	}
	return len(p), nil
}

func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return string(o.text)
}

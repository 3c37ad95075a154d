// Package memfile mirrors bodies in files that exist only in memory. The kernel sends a file without
// copying it, which saves CPU time for a large response over plain TCP.
package memfile

import (
	"os"
	"sync"
	"time"
	"weak"
)

const (
	// minSize is the size from which sending a file costs less than copying a body.
	minSize = 64 << 10
	// maxBytes limits all mirrors, including those that only slow clients still use.
	maxBytes = 16 << 20
	// retention is the interval at which a mirror must be used to stay.
	retention = 5 * time.Second
)

// Mirrors holds the files. The zero value is empty. It is safe for concurrent use.
type Mirrors struct {
	mu     sync.Mutex
	byBody map[weak.Pointer[byte]]*mirror // the key does not keep an evicted body in memory
	bytes  int
}

type mirror struct {
	create  sync.Once
	file    *os.File // nil if it could not be created
	size    int
	readers int
	used    bool // since the last check
}

// Open returns a file with the content of body, or nil if body must be sent directly. Nothing may ever
// modify or reslice body. Callers share the file, so they must not use its position, and must call
// release after using it.
func (all *Mirrors) Open(body []byte) (file *os.File, release func()) {
	if len(body) < minSize {
		return nil, nil
	}
	m := all.acquire(body)
	if m == nil {
		return nil, nil
	}
	m.create.Do(func() { m.file = create(body) })
	if m.file == nil {
		all.release(m)
		return nil, nil
	}
	return m.file, func() { all.release(m) }
}

// acquire returns the mirror of body, or nil if there is no capacity for it.
func (all *Mirrors) acquire(body []byte) *mirror {
	key := weak.Make(&body[0])
	all.mu.Lock()
	defer all.mu.Unlock()
	m := all.byBody[key]
	if m == nil {
		if all.bytes+len(body) > maxBytes {
			return nil
		}
		if all.byBody == nil {
			all.byBody = map[weak.Pointer[byte]]*mirror{}
		}
		m = &mirror{size: len(body)}
		all.byBody[key] = m
		all.bytes += m.size
		time.AfterFunc(retention, func() { all.expire(key) })
	}
	m.readers++
	m.used = true
	return m
}

// release ends a use of m.
func (all *Mirrors) release(m *mirror) {
	all.mu.Lock()
	defer all.mu.Unlock()
	m.readers--
}

// expire removes a mirror unless it is in use.
func (all *Mirrors) expire(key weak.Pointer[byte]) {
	all.mu.Lock()
	defer all.mu.Unlock()
	m := all.byBody[key]
	if m.used || m.readers > 0 {
		m.used = false
		time.AfterFunc(retention, func() { all.expire(key) })
		return
	}
	m.file.Close()
	delete(all.byBody, key)
	all.bytes -= m.size
}

//go:build (amd64 || arm64) && !race

package socket

import (
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"
)

const (
	groupSize      = 64      // writes per system call
	smallWriteSize = 8 << 10 // larger writes gain little
	// soloWrites is the number of writes that skip grouping after a group had only one member.
	soloWrites = 4
)

// A sender combines small writes to different sockets into one io_submit call, which the kernel
// completes synchronously for non-blocking sockets. Separate calls would each wake a peer or enter
// the network stack with cold caches.
//
// The first writer yields to the goroutines that are already runnable, and then submits their
// writes with its own. No write waits for a timer.
type sender struct {
	mu    sync.Mutex
	queue []*transfer
	solo  int

	submitting sync.Mutex // guards the fields below; acquired before mu
	spare      []*transfer
	context    uintptr // 0 if the kernel does not permit io_submit
	requests   [groupSize]iocb
	pointers   [groupSize]*iocb
	events     [groupSize]ioEvent
}

// iocb and ioEvent are defined in linux/aio_abi.h.
type iocb struct {
	data   uint64
	_      uint64
	opcode uint16
	_      int16
	fd     uint32
	buf    *byte
	size   uint64
	_      [3]uint64
}

type ioEvent struct {
	data, _   uint64
	result, _ int64
}

const opWrite = 1 // IOCB_CMD_PWRITE

func newSender() *sender {
	s := new(sender)
	_, _, _ = syscall.Syscall(syscall.SYS_IO_SETUP, groupSize, uintptr(unsafe.Pointer(&s.context)), 0)
	for i := range s.pointers {
		s.pointers[i] = &s.requests[i]
	}
	return s
}

var (
	senders = sync.OnceValue(func() (all []*sender) {
		for range runtime.GOMAXPROCS(0) {
			all = append(all, newSender())
		}
		return all
	})
	nextSender atomic.Uint32
	// localSenders tends to give each processor its own sender, which avoids contention.
	localSenders = sync.Pool{New: func() any { return senders()[int(nextSender.Add(1))%len(senders())] }}
)

func localSender() *sender {
	s := localSenders.Get().(*sender)
	localSenders.Put(s)
	return s
}

// send writes none, some or all of t's buffer, and sets t.n or t.errno. The caller sends the rest.
func (s *sender) send(t *transfer) {
	switch position := s.join(t); {
	case position == 1:
		runtime.Gosched()
		s.lead()
	case position > 1:
		<-t.sent
	}
}

// join returns t's position in the next group, or 0 if t should be sent alone.
func (s *sender) join(t *transfer) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.solo = max(s.solo-1, 0); s.solo > 0 || s.context == 0 || len(s.queue) == groupSize {
		return 0
	}
	s.queue = append(s.queue, t)
	return len(s.queue)
}

// lead submits the queued writes and wakes their goroutines.
func (s *sender) lead() {
	s.submitting.Lock()
	defer s.submitting.Unlock()
	s.mu.Lock()
	group := s.queue
	if s.queue = s.spare; len(group) == 1 {
		s.solo = soloWrites
	}
	s.mu.Unlock()
	if len(group) > 1 {
		s.submit(group)
	}
	for _, t := range group[1:] {
		t.sent <- struct{}{}
	}
	clear(group)
	s.spare = group[:0]
}

func (s *sender) submit(group []*transfer) {
	for i, t := range group {
		s.requests[i] = iocb{data: uint64(i), opcode: opWrite, fd: uint32(t.fd), buf: &t.buf[0], size: uint64(len(t.buf))}
	}
	defer clear(s.requests[:len(group)])
	left, _, errno := syscall.RawSyscall(syscall.SYS_IO_SUBMIT, s.context, uintptr(len(group)), uintptr(unsafe.Pointer(&s.pointers)))
	if errno != 0 {
		return // nothing was written
	}
	for _, t := range group[:left] {
		t.errno = syscall.EIO // until its result is known, the write must not be repeated
	}
	for left > 0 && (errno == 0 || errno == syscall.EINTR) {
		var n uintptr
		n, _, errno = syscall.RawSyscall6(syscall.SYS_IO_GETEVENTS, s.context, left, left, uintptr(unsafe.Pointer(&s.events)), 0, 0)
		if errno != 0 {
			continue
		}
		for _, e := range s.events[:n] {
			// A failed write sent nothing, so its goroutine repeats it and handles the error.
			group[e.data].n, group[e.data].errno = int(max(e.result, 0)), 0
		}
		left -= n
	}
}

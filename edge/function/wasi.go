package function

import (
	"crypto/rand"
	"encoding/binary"
	"io"
	"time"

	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/sys"

	"github.com/guardyn-edge/guardyn/internal/syntax/metering"
)

// errno is a WASI error number.
type errno uint32

const (
	success errno = 0
	badf    errno = 8
	fault   errno = 21
	inval   errno = 28
	ioErr   errno = 29
	nosys   errno = 52
	notsup  errno = 58
	spipe   errno = 70
)

const (
	// maxVectors limits the buffers per fd_read or fd_write, and the subscriptions per poll_oneoff.
	maxVectors = 1024
	// maxRandom limits the total bytes that a call can get from random_get.
	maxRandom = 1 << 20
	// clockStep is the clock resolution.
	clockStep = time.Millisecond
)

// Host work is metered in instructions, like guest code. Every host call costs a few hundred. These
// constants are the additional costs of larger operations.
const (
	vectorWork = 20 // per I/O vector or environment pointer
	eventWork  = 50 // per subscription
	bytesOfOne = 8  // bytes copied per instruction; random bytes cost one each
)

// worked charges for host work about to be done. It yields and checks the deadline as often as
// guest code does, so expensive host calls cannot evade metering.
func (c *call) worked(instructions int) {
	if c.work += instructions; c.work >= metering.Quantum {
		c.work = 0
		c.compute()
	}
}

// wasiFunctions returns the implemented WASI functions. None blocks beyond the call's deadline.
func wasiFunctions() map[string]hostFunction {
	return map[string]hostFunction{
		"args_get": argsGet, "args_sizes_get": argsSizesGet, "environ_get": environGet, "environ_sizes_get": environSizesGet,
		"clock_res_get": clockResGet, "clock_time_get": clockTimeGet, "random_get": randomGet,
		"fd_read": fdRead, "fd_write": fdWrite, "fd_close": fdClose, "fd_fdstat_get": fdStat, "fd_fdstat_set_flags": fdSetFlags,
		"fd_filestat_get": fileStat, "fd_seek": notSeekable, "fd_tell": notSeekable,
		"poll_oneoff": pollOneoff, "proc_exit": procExit, "sched_yield": schedYield, "proc_raise": unsupported,
	}
}

// absent implements the file and socket calls, which always fail with EBADF.
func absent(*call, api.Memory, []uint64) errno { return badf }

func unsupported(*call, api.Memory, []uint64) errno { return nosys }

// put32 writes a 32-bit value to m. It returns false if m is nil or at is out of bounds.
func put32(m api.Memory, at, v uint64) bool {
	return m != nil && m.WriteUint32Le(uint32(at), uint32(v))
}

// view returns n bytes of m at offset at, or false if the range is out of bounds.
func view(m api.Memory, at, n uint64) ([]byte, bool) {
	if m == nil {
		return nil, false
	}
	return m.Read(uint32(at), uint32(n))
}

func ok(done bool) errno {
	if !done {
		return fault
	}
	return success
}

func argsSizesGet(c *call, m api.Memory, a []uint64) errno {
	return ok(put32(m, a[0], 1) && put32(m, a[1], uint64(len(c.f.name)+1)))
}

func argsGet(c *call, m api.Memory, a []uint64) errno {
	to, in := view(m, a[1], uint64(len(c.f.name)+1))
	if !in || !put32(m, a[0], a[1]) {
		return fault
	}
	to[copy(to, c.f.name)] = 0
	return success
}

func environSizesGet(c *call, m api.Memory, a []uint64) errno {
	return ok(put32(m, a[0], uint64(len(c.offsets))) && put32(m, a[1], uint64(len(c.environ))))
}

func environGet(c *call, m api.Memory, a []uint64) errno {
	pointers, in := view(m, a[0], uint64(4*len(c.offsets)))
	to, in2 := view(m, a[1], uint64(len(c.environ)))
	if !in || !in2 {
		return fault
	}
	c.worked(len(c.environ)/bytesOfOne + vectorWork*len(c.offsets))
	copy(to, c.environ)
	for i, at := range c.offsets {
		binary.LittleEndian.PutUint32(pointers[4*i:], uint32(a[1])+at)
	}
	return success
}

// clockResGet implements clock_res_get. Clock 0 is the wall clock and clock 1 is monotonic. The CPU
// time clocks, 2 and 3, are aliases of clock 1.
func clockResGet(_ *call, m api.Memory, a []uint64) errno {
	if a[0] > 3 {
		return inval
	}
	return ok(m != nil && m.WriteUint64Le(uint32(a[1]), uint64(clockStep)))
}

func clockTimeGet(c *call, m api.Memory, a []uint64) errno {
	var now int64
	switch {
	case a[0] == 0:
		now = c.f.engine.config.Now().UnixNano()
	case a[0] <= 3:
		now = int64(time.Second + time.Since(c.begun)) // programs treat zero as unset
	default:
		return inval
	}
	return ok(m != nil && m.WriteUint64Le(uint32(a[2]), uint64(now-now%int64(clockStep))))
}

func randomGet(c *call, m api.Memory, a []uint64) errno {
	to, in := view(m, a[0], a[1])
	if !in {
		return fault
	}
	if c.random += len(to); c.random > maxRandom {
		c.random = maxRandom + 1
		return ioErr
	}
	c.worked(len(to))
	_, _ = rand.Read(to) // never fails
	return success
}

// vectors calls f for each non-empty buffer in an iovec array until f returns false.
func (c *call) vectors(m api.Memory, at, n uint64, f func([]byte) bool) errno {
	if n > maxVectors {
		return inval
	}
	c.worked(vectorWork * int(n))
	list, in := view(m, at, 8*n)
	if !in {
		return fault
	}
	for ; len(list) > 0; list = list[8:] {
		b, in := view(m, uint64(binary.LittleEndian.Uint32(list)), uint64(binary.LittleEndian.Uint32(list[4:])))
		if !in {
			return fault
		}
		if len(b) > 0 && !f(b) {
			break
		}
	}
	return success
}

func fdRead(c *call, m api.Memory, a []uint64) errno {
	if a[0] != 0 {
		return badf
	}
	n := 0
	number := c.vectors(m, a[1], a[2], func(b []byte) bool {
		switch {
		case len(c.first) > 0:
			m := copy(b, c.first)
			c.first = c.first[m:]
			n += m
			return m == len(b)
		case n > 0 || !c.stdin:
			return false
		}
		n = c.read(b)
		return false
	})
	if number != success {
		return number
	}
	return ok(put32(m, a[3], uint64(n)))
}

// read waits for more of the request's body.
func (c *call) read(b []byte) (n int) {
	c.wait(func() {
		var err error
		if n, err = c.body.Read(b); err == io.EOF {
			c.stdin = false
		} else {
			c.bodyErr = err
		}
	})
	if c.bodyErr != nil {
		c.end(BodyFailed)
	}
	return n
}

func fdWrite(c *call, m api.Memory, a []uint64) errno {
	if a[0] != 1 && a[0] != 2 {
		return badf
	}
	n := 0
	number := c.vectors(m, a[1], a[2], func(b []byte) bool {
		n += len(b)
		if a[0] == 1 {
			if len(c.out)+len(b) > c.f.output {
				c.end(OutputOver)
			}
			if need := len(c.out) + len(b); need > cap(c.out) {
				more := max(need, min(2*cap(c.out), c.f.output), 512)
				if !c.hold(more - cap(c.out)) {
					c.end(Busy)
				}
				c.out = append(make([]byte, 0, more), c.out...)
			}
			c.out = append(c.out, b...)
			return true
		}
		if len(b) >= maxStderr {
			c.stderr, b = c.stderr[:0], b[len(b)-maxStderr:]
		} else if over := len(c.stderr) + len(b) - maxStderr; over > 0 {
			c.stderr = c.stderr[:copy(c.stderr, c.stderr[over:])]
		}
		c.stderr = append(c.stderr, b...)
		return true
	})
	if number != success {
		return number
	}
	return ok(put32(m, a[3], uint64(n)))
}

func standard(fd uint64) bool { return fd <= 2 }

func fdClose(_ *call, _ api.Memory, a []uint64) errno {
	if !standard(a[0]) {
		return badf
	}
	return success
}

// WASI file descriptor rights.
const (
	rightRead  = 1 << 1
	rightWrite = 1 << 6
	rightPoll  = 1 << 27
)

func fdStat(_ *call, m api.Memory, a []uint64) errno {
	if !standard(a[0]) {
		return badf
	}
	to, in := view(m, a[1], 24)
	if !in {
		return fault
	}
	clear(to) // file type unknown: neither a terminal nor a file
	rights := uint64(rightWrite | rightPoll)
	if a[0] == 0 {
		rights = rightRead | rightPoll
	}
	binary.LittleEndian.PutUint64(to[8:], rights)
	return success
}

func fdSetFlags(_ *call, _ api.Memory, a []uint64) errno {
	switch {
	case !standard(a[0]):
		return badf
	case a[1] != 0:
		return notsup
	}
	return success
}

func fileStat(_ *call, m api.Memory, a []uint64) errno {
	if !standard(a[0]) {
		return badf
	}
	to, in := view(m, a[1], 64)
	if !in {
		return fault
	}
	clear(to)
	return success
}

func notSeekable(_ *call, _ api.Memory, a []uint64) errno {
	if !standard(a[0]) {
		return badf
	}
	return spipe
}

func procExit(_ *call, _ api.Memory, a []uint64) errno {
	panic(sys.NewExitError(uint32(a[0])))
}

func schedYield(c *call, _ api.Memory, _ []uint64) errno {
	c.compute()
	return success
}

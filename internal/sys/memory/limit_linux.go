package memory

import (
	"math"
	"syscall"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Limit returns the bytes that the machine, ulimit -d and its cgroups allow this process to use.
func Limit() uint64 { return min(residentLimit(), dataLimit()) }

// HeapLimit returns the part of Limit that the Go runtime can use.
func HeapLimit() int64 { return int64(min(residentLimit()/8*7, heapWithin(dataLimit()))) }

// dataOverhead is what ulimit -d counts beside the heap: static data, the runtime's tables, the
// ballast and whole thread stacks.
const dataOverhead = 192 << 20

// heapWithin returns the heap that fits under ulimit -d, which also counts the pages that the runtime
// has returned to the system.
func heapWithin(data uint64) uint64 {
	usable := data - min(data, dataOverhead)
	least := data / 8
	return max(least, min(data/2, usable/3*2))
}

func dataLimit() uint64 {
	var data syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_DATA, &data) != nil {
		return math.MaxUint64
	}
	return data.Cur
}

func residentLimit() uint64 {
	limit := uint64(math.MaxInt64)
	var machine syscall.Sysinfo_t
	if syscall.Sysinfo(&machine) == nil {
		limit = (uint64(machine.Totalram) + uint64(machine.Totalswap)) * uint64(machine.Unit)
	}
	if n, err := memlimit.FromCgroup(); err == nil { // an error also stands for no limit
		limit = min(limit, n)
	}
	return limit
}

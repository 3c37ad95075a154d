package host

import (
	"os"
	"runtime/debug"
	"sync"

	"github.com/guardyn-edge/guardyn/internal/sys/memory"
)

// LimitHeap makes the garbage collector respect the memory limit of the process, which the runtime
// does not detect. Otherwise garbage could end a process whose live data takes half of the limit.
var LimitHeap = sync.OnceFunc(func() {
	if limit := memory.HeapLimit(); limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
})

// Package metering instruments a WebAssembly module so that it yields to the host within a bounded
// number of instructions. It also rejects modules that nodes cannot run.
//
// Natively compiled WebAssembly cannot be preempted, even by the Go scheduler or garbage collector,
// until it calls the host. Runtimes check for cancellation only in loops, if at all, yet recursive
// calls can run for years without a loop. An instrumented module therefore keeps a fuel counter in
// an added global. It starts at [Quantum], and the module calls the import [Module].[Yield] when it
// runs out.
//
//   - Fuel is checked on entry to every function that makes calls, at the start of every loop, and
//     every few thousand instructions of straight-line code. Each check charges for the longest
//     path between checks.
//   - memory.fill and memory.copy run in 64 KiB chunks, each charged separately.
//   - Most instructions cost 1 unit. A call costs 32, and a host call costs 200.
//
// The module also tracks its estimated stack size and notifies the host if that exceeds [MaxStack].
// Table limits are written into the module, but the host must enforce the memory limit.
//
// Instrumentation does not change the module's results.
package metering

// Module and Yield name the host function, of type i32 to i32, that an instrumented module imports.
// Its argument is [Exhausted] or [Overflow], and it returns the new amount of fuel. The module
// traps after reporting Overflow.
const (
	Module = "guardyn"
	Yield  = "yield"
)

// Arguments of Yield.
const (
	Exhausted = 0
	Overflow  = 1
)

// Module limits, in addition to those on size and memory.
const (
	// Quantum is the initial fuel, in instructions. It lasts some tens of microseconds.
	Quantum = 100_000
	// MaxStack limits the estimated call stack size in bytes. A frame counts 8 bytes per parameter
	// and local, plus about one byte per instruction in the function.
	MaxStack = 1 << 20
	// MaxTable limits the total elements in all tables, including growth. It applies separately to
	// all element segments.
	MaxTable = 1 << 17
	// MaxGlobals, MaxFunctions and MaxTypes limit instantiation and lookup costs.
	MaxGlobals   = 1 << 14
	MaxFunctions = 1 << 17
	MaxTypes     = 1 << 14
	// MaxLocals limits the declared locals of one function.
	MaxLocals = 10_000
)

// PageSize is WebAssembly's unit of memory, in bytes.
const PageSize = 64 << 10

// Fuel costs, in units of one simple instruction.
const (
	callWeight = 32
	hostWeight = 200
	bulkWeight = 20_000 // enough to copy a table of MaxTable elements
	growWeight = 2_000
	// maxPath is the maximum cost between two fuel checks in a function.
	maxPath = 4096
	// afterCall is the maximum cost between a returning call and the next check. It is small
	// because a chain of returns passes no other checks.
	afterCall = 256
	// freeLeaf is the maximum cost of a function without calls or loops that needs no fuel check.
	// The caller's check covers it.
	freeLeaf = 64
	// piece is the chunk size of memory.fill and memory.copy, in bytes.
	piece = 64 << 10
)

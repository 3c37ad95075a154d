// Package function runs zones' WebAssembly functions. Each request gets its own instance with
// enforced resource limits.
//
// A module is a WASI preview 1 command that follows the WAGI convention. It receives the request as
// in CGI (RFC 3875): metadata in environment variables and the body on standard input. It writes
// headers, a blank line and a body to standard output. It has no files or sockets. It gets its name
// as its only argument, a clock with millisecond resolution, and random bytes.
//
// # Timeouts
//
// Package metering rewrites each module to call the host every few tens of microseconds. The host
// then checks the deadline and yields to other goroutines and the garbage collector. Other host
// calls are short, except body reads and sleeps, which end at the deadline.
//
// # Scheduling
//
// At most [Config].Calls calls run concurrently, and at most [Config].CallsPerFunction per
// function. Further calls wait in per-function queues. Calls beyond [Config].Waiting or
// [Config].WaitingPerFunction are rejected.
//
// Only one call executes per processor. Calls that have executed for longer than [lightTime] share
// all but one of the processors, rotating between functions every [slice]. They also yield to new
// calls, so an infinite loop cannot starve other functions.
//
// [Config].Memory limits the memory held by all calls, including buffered request bodies and
// responses that have not been closed.
//
// # Compilation cache
//
// Functions with the same module and memory limit share compiled code for as long as a view uses
// it. Compiled code is also cached on disk across restarts.
package function

package function

import "fmt"

// Kind is the outcome of a call.
type Kind uint8

// Call outcomes. All except Answered are reported through an [Error].
const (
	Answered   Kind = iota
	Busy            // no capacity was available in time
	TimeOver        // timeout exceeded
	MemoryOver      // failed after an allocation was denied
	OutputOver      // output limit exceeded
	StackOver       // stack overflow
	Trapped         // WebAssembly trap or instantiation failure
	Exited          // non-zero exit status
	BadAnswer       // output is not a valid response
	BodyFailed      // reading the request body failed
	Left            // the client disconnected
	kinds
)

// Kinds lists all kinds.
func Kinds() []Kind {
	all := make([]Kind, kinds)
	for i := range all {
		all[i] = Kind(i)
	}
	return all
}

// String returns the name used in metrics and logs.
func (k Kind) String() string {
	return [kinds]string{"answered", "busy", "time", "memory", "output", "stack", "trap", "exit", "answer", "body", "left"}[k]
}

// Overrun reports whether the call exceeded a resource limit.
func (k Kind) Overrun() bool { return TimeOver <= k && k <= StackOver }

// Error describes a call that produced no response.
type Error struct {
	Kind Kind
	// Function is the function's name within its zone.
	Function string
	Reason   string
	Usage    Usage
	// Cause is the body read error when Kind is BodyFailed.
	Cause error
}

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("function %s: %s: %s", e.Function, e.Kind, e.Reason)
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

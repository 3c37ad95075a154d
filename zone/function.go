package zone

import (
	"bytes"
	"strings"
)

// MaxModule is the maximum size of a function module under any workspace plan.
const MaxModule = Size(64 << 20)

// Function is a WebAssembly module (WASI preview 1) that handles HTTP requests.
type Function struct {
	// Module is the binary, base64 (RFC 4648 §4) in JSON.
	Module []byte `json:"module"`
	// Memory, Timeout and Output limit each call. Zero selects the workspace plan's ceiling.
	Memory  Size     `json:"memory,omitzero"`
	Timeout Duration `json:"timeout,omitzero"`
	Output  Size     `json:"output,omitzero"`
	// Environment holds up to 64 additional environment variables.
	Environment map[string]string `json:"environment,omitempty"`
}

// Normalize returns f in normal form, or an error listing every problem. The snapshot build checks
// that the module compiles.
func (f Function) Normalize() (Function, error) {
	var bad problems
	switch {
	case len(f.Module) == 0:
		bad.addf("module is missing")
	case Size(len(f.Module)) > MaxModule:
		bad.addf("module has %d bytes, but the limit is %s", len(f.Module), MaxModule)
	case !bytes.HasPrefix(f.Module, []byte("\x00asm\x01\x00\x00\x00")):
		bad.addf("module is not a WebAssembly binary of version 1")
	}
	inRange(&bad, "memory", f.Memory, 64<<10, 4<<30, Size.String)
	inRange(&bad, "timeout", f.Timeout, 1e6, 60*second, Duration.String)
	inRange(&bad, "output", f.Output, 1, 1<<30, Size.String)
	if len(f.Environment) > 64 {
		bad.addf("environment has %d variables, but the limit is 64", len(f.Environment))
	}
	for _, name := range sortedKeys(f.Environment) {
		v := f.Environment[name]
		if !isVariable(name) {
			bad.addf("environment: %s is not a valid variable name ([A-Za-z_][A-Za-z0-9_]*)", quote(name))
		}
		bad.in("environment", checkText(v, quote(name), 4096))
		if strings.IndexByte(v, 0) >= 0 {
			bad.addf("environment: %s contains a NUL byte", quote(name))
		}
	}
	if len(f.Environment) == 0 {
		f.Environment = nil
	}
	if err := bad.err(); err != nil {
		return Function{}, err
	}
	return f, nil
}

func isVariable(s string) bool {
	for i := range len(s) {
		c := s[i] | 0x20
		if !('a' <= c && c <= 'z' || s[i] == '_' || i > 0 && digit(s[i])) {
			return false
		}
	}
	return s != "" && len(s) <= 256
}

package function

import (
	"context"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/guardyn-edge/guardyn/internal/syntax/metering"
)

// instantiateHost registers the yield function that metered modules import.
func instantiateHost(ctx context.Context, r wazero.Runtime) error {
	_, err := r.NewHostModuleBuilder(metering.Module).NewFunctionBuilder().
		WithGoModuleFunction(api.GoModuleFunc(func(ctx context.Context, _ api.Module, stack []uint64) {
			c := callOf(ctx)
			if uint32(stack[0]) == metering.Overflow {
				c.end(StackOver)
			}
			c.compute()
			stack[0] = metering.Quantum
		}), []api.ValueType{api.ValueTypeI32}, []api.ValueType{api.ValueTypeI32}).
		Export(metering.Yield).Instantiate(ctx)
	return err
}

// hostFunction implements a WASI function, given the call, the instance's memory and the arguments.
type hostFunction func(c *call, m api.Memory, a []uint64) errno

// instantiateWASI registers all of WASI preview 1. File and socket functions return EBADF.
func instantiateWASI(ctx context.Context, r wazero.Runtime) error {
	b := r.NewHostModuleBuilder(metering.WASI)
	known := wasiFunctions()
	for _, name := range metering.WASIFunctions() {
		params, returns, _ := metering.WASIParameters(name)
		var results []api.ValueType
		if returns {
			results = []api.ValueType{api.ValueTypeI32}
		}
		f, ok := known[name]
		if !ok {
			f = absent
		}
		b = b.NewFunctionBuilder().WithGoModuleFunction(api.GoModuleFunc(func(ctx context.Context, m api.Module, stack []uint64) {
			c := callOf(ctx)
			for i, t := range params {
				if t == api.ValueTypeI32 { // the upper 32 bits are undefined
					stack[i] = uint64(uint32(stack[i]))
				}
			}
			var memory api.Memory
			if c.f.program.most > 0 { // otherwise Memory returns a typed nil
				memory = m.Memory()
			}
			number := f(c, memory, stack)
			if returns {
				stack[0] = uint64(number)
			}
		}), params, results).Export(name)
	}
	_, err := b.Instantiate(ctx)
	return err
}

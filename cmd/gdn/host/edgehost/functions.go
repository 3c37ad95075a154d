package edgehost

import (
	"context"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/edge/function"
	"github.com/guardyn-edge/guardyn/edge/web"
)

// pruneInterval is how often unused compiled functions are removed from disk.
const pruneInterval = 10 * time.Minute

// openFunctions creates the function engine, which caches compiled code in the state directory.
func (e *Edge) openFunctions() (err error) {
	e.functions, err = function.New(function.Config{
		Dir: filepath.Join(e.cfg.StateDir, "functions"), Memory: int64(e.cfg.FunctionMemory), Logger: e.cfg.Logger, Now: e.cfg.Now,
	})
	return err
}

// pruneFunctions periodically deletes unused compiled code until ctx is done.
func (e *Edge) pruneFunctions(ctx context.Context) {
	tick := time.NewTicker(pruneInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if e.live.Load() == nil {
			continue // the first configuration may need the cached code
		}
		if err := e.functions.Prune(); err != nil {
			e.cfg.Logger.Warn("cannot remove unused compiled functions", "error", err)
		}
	}
}

var (
	descFunctionCalls = desc("function_calls_total", "Function calls, by result: answered, busy, time, memory, "+
		"output, stack, trap, exit, answer, body or left.", "result")
	descFunctionSeconds   = desc("function_seconds_total", "Total duration of function calls, including time queued.")
	descFunctionPeak      = desc("function_memory_peak_bytes", "Peak memory of any single function call.")
	descFunctionMemory    = desc("function_memory_bytes", "Memory currently held by function calls.")
	descFunctionsRunning  = desc("functions_running", "Function calls in progress.")
	descFunctionsWaiting  = desc("functions_waiting", "Function calls waiting for an execution slot.")
	descFunctionModules   = desc("function_modules_total", "Modules loaded, by source of their machine code: compiled, disk or memory.", "from")
	descFunctionCompiling = desc("function_compile_seconds_total", "Time spent compiling modules or loading compiled code.")

	descZoneFunctionCalls   = desc("zone_function_calls_total", "Calls of each function, by result. Deleting a function removes its series.", "zone", "function", "result")
	descZoneFunctionSeconds = desc("zone_function_seconds_total", "Total duration of calls, including time queued, by zone and function.", "zone", "function")
	descZoneFunctionPeak    = desc("zone_function_memory_peak_bytes", "Peak memory of a single call, by zone and function.", "zone", "function")
)

// collectFunctions exports node-wide function metrics, and per-function metrics for the selected
// zones.
func (e *Edge) collectFunctions(out chan<- prometheus.Metric) {
	send := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, kind, v, labels...)
	}
	m := e.functions.Metrics()
	for _, k := range function.Kinds() {
		send(descFunctionCalls, prometheus.CounterValue, float64(m.Calls.Results[k]), k.String())
	}
	send(descFunctionSeconds, prometheus.CounterValue, m.Calls.Time.Seconds())
	send(descFunctionPeak, prometheus.GaugeValue, float64(m.Calls.Memory))
	send(descFunctionMemory, prometheus.GaugeValue, float64(m.Memory))
	send(descFunctionsRunning, prometheus.GaugeValue, float64(m.Running))
	send(descFunctionsWaiting, prometheus.GaugeValue, float64(m.Waiting))
	send(descFunctionModules, prometheus.CounterValue, float64(m.Compiled), "compiled")
	send(descFunctionModules, prometheus.CounterValue, float64(m.Loaded), "disk")
	send(descFunctionModules, prometheus.CounterValue, float64(m.Shared), "memory")
	send(descFunctionCompiling, prometheus.CounterValue, m.CompileTime.Seconds())

	v := e.live.Load()
	if v == nil {
		return
	}
	e.webZones.Each(func(name string, _ *web.ZoneCounts) {
		z := v.ZoneFor(name)
		if z == nil || z.Config.Name.String() != name {
			return
		}
		for f, compiled := range z.Functions {
			counts := compiled.Counts()
			for _, k := range function.Kinds() {
				if n := counts.Results[k]; n > 0 {
					send(descZoneFunctionCalls, prometheus.CounterValue, float64(n), name, f, k.String())
				}
			}
			send(descZoneFunctionSeconds, prometheus.CounterValue, counts.Time.Seconds(), name, f)
			send(descZoneFunctionPeak, prometheus.GaugeValue, float64(counts.Memory), name, f)
		}
	})
}

package function

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"time"
	"weak"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"
	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/syntax/metering"
	"github.com/guardyn-edge/guardyn/zone"
)

// Config configures an Engine. Zero values select the documented defaults.
type Config struct {
	// Dir caches compiled code across restarts. If empty, the disk cache is disabled. The directory
	// must not be shared with another process.
	Dir string
	// Memory limits the total bytes held by all calls (default 1 GiB). Allocations beyond it fail.
	Memory int64
	// Calls (default 1,024) and CallsPerFunction (default 64) limit concurrent calls. Waiting
	// (default 4,096) and WaitingPerFunction (default 256) limit queued calls.
	Calls, CallsPerFunction, Waiting, WaitingPerFunction int
	// Processors is the number of calls that may execute simultaneously. The default is GOMAXPROCS.
	Processors int
	// Logger receives warnings and errors. If nil, nothing is logged.
	Logger *slog.Logger
	// Now is the wall clock exposed to functions, truncated to milliseconds. The default is
	// time.Now.
	Now func() time.Time
}

// Engine compiles and runs functions. It is safe for concurrent use and owns no goroutine.
type Engine struct {
	config     Config
	admission  admission
	processors *processors
	memories   memories
	disk       *disk // nil without Config.Dir

	mu       sync.Mutex // guards the fields below; held during compilation
	runtime  wazero.Runtime
	cache    wazero.CompilationCache
	programs map[[32]byte]weak.Pointer[program]
	closed   bool

	counts counters
}

// New returns an Engine. It fails if c.Dir cannot be created or read.
func New(c Config) (*Engine, error) {
	for _, n := range []struct {
		v     *int
		value int
	}{
		{&c.Calls, 1024},
		{&c.CallsPerFunction, 64},
		{&c.Waiting, 4096},
		{&c.WaitingPerFunction, 256},
		{&c.Processors, runtime.GOMAXPROCS(0)},
	} {
		if *n.v <= 0 {
			*n.v = n.value
		}
	}
	if c.Memory <= 0 {
		c.Memory = 1 << 30
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	e := &Engine{
		config:     c,
		admission:  admission{perFunction: c.CallsPerFunction, waitingPerFunc: c.WaitingPerFunction},
		processors: newProcessors(c.Processors),
		programs:   make(map[[32]byte]weak.Pointer[program]),
	}
	e.admission.running.Limit, e.admission.queued.Limit, e.memories.used.Limit = int64(c.Calls), int64(c.Waiting), c.Memory
	if c.Dir != "" {
		var err error
		if e.disk, err = openDisk(c.Dir); err != nil {
			return nil, fmt.Errorf("open function compilation cache: %w", err)
		}
	}
	return e, nil
}

// program is a compiled module. It is freed when no Function refers to it.
type program struct {
	key         [32]byte
	compiled    wazero.CompiledModule
	least, most int64 // initial and maximum memory in bytes
}

// start creates the runtime and its host modules on first use. e.mu must be held.
func (e *Engine) start(ctx context.Context) error {
	if e.closed {
		return errors.New("the function engine has been shut down")
	}
	if e.runtime != nil {
		return nil
	}
	config := wazero.NewRuntimeConfig().WithCoreFeatures(api.CoreFeaturesV2).WithDebugInfoEnabled(false)
	if e.disk != nil {
		cache, err := wazero.NewCompilationCacheWithDir(e.disk.dir)
		if err != nil {
			// Without the disk cache, startup is slower but requests are unaffected.
			e.config.Logger.Warn("cannot open the function compilation cache; functions will be recompiled after a restart", "error", err)
			e.disk = nil
		} else {
			e.cache = cache
			config = config.WithCompilationCache(cache)
		}
	}
	r := wazero.NewRuntimeWithConfig(ctx, config)
	if err := errors.Join(instantiateWASI(ctx, r), instantiateHost(ctx, r)); err != nil {
		return errors.Join(err, r.Close(ctx))
	}
	e.runtime = r
	return nil
}

// program returns the compiled form of module for the given memory limit, compiling it if
// necessary.
func (e *Engine) program(module []byte, memory int64) (*program, error) {
	rewritten, err := metering.Rewrite(module, memory)
	if err != nil {
		return nil, err
	}
	key := blake3.Sum256(rewritten)
	e.mu.Lock()
	defer e.mu.Unlock()
	if p := e.programs[key].Value(); p != nil {
		e.counts.shared.Add(1)
		return p, nil
	}
	ctx := experimental.WithCompilationWorkers(context.Background(), runtime.GOMAXPROCS(0))
	if err := e.start(ctx); err != nil {
		return nil, err
	}
	p := &program{key: key}
	if p.least, p.most, err = metering.Memory(rewritten); err != nil {
		return nil, err
	}
	begun := time.Now()
	if p.compiled, err = e.compile(ctx, key, rewritten); err != nil {
		return nil, err
	}
	e.counts.compileTime.Add(int64(time.Since(begun)))
	e.programs[key] = weak.Make(p)
	runtime.AddCleanup(p, e.forget, forgotten{key, p.compiled})
	return p, nil
}

// compile compiles a rewritten module or loads it from the disk cache. e.mu must be held.
func (e *Engine) compile(ctx context.Context, key [32]byte, rewritten []byte) (m wazero.CompiledModule, err error) {
	defer func() {
		if r := recover(); r != nil {
			m, err = nil, fmt.Errorf("cannot compile module: %v", r)
		}
	}()
	if e.disk == nil {
		if m, err = e.runtime.CompileModule(ctx, rewritten); err == nil {
			e.counts.compiled.Add(1)
		}
		return m, err
	}
	kept := e.disk.check(key)
	if m, err = e.runtime.CompileModule(ctx, rewritten); err != nil && kept {
		// This build cannot use the cached file.
		e.disk.drop(key)
		kept = false
		m, err = e.runtime.CompileModule(ctx, rewritten)
	}
	unwritten := err
	if err != nil {
		// If only the cache write failed, for example on a full disk, wazero has the code in memory
		// and a retry succeeds. Close drops the reference leaked by the failed attempt.
		if m, err = e.runtime.CompileModule(ctx, rewritten); err != nil {
			return nil, err
		}
		_ = m.Close(ctx)
	}
	written := false
	if unwritten == nil {
		written, unwritten = e.disk.note(key)
	}
	if unwritten != nil {
		e.config.Logger.Warn("cannot cache a compiled function; it will be recompiled after a restart", "error", unwritten)
	}
	if kept && !written {
		e.counts.loaded.Add(1)
	} else {
		e.counts.compiled.Add(1)
	}
	return m, nil
}

type forgotten struct {
	key      [32]byte
	compiled wazero.CompiledModule
}

// forget frees the compiled code of a garbage-collected program.
func (e *Engine) forget(f forgotten) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.programs[f.key].Value() == nil {
		delete(e.programs, f.key)
	}
	if !e.closed {
		_ = f.compiled.Close(context.Background()) // cannot fail
	}
}

// Prune deletes unused compiled code from the disk cache. A node calls it after startup and after
// each configuration change.
func (e *Engine) Prune() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.disk == nil {
		return nil
	}
	return e.disk.prune(func(key [32]byte) bool { return e.programs[key].Value() != nil })
}

// Close releases the engine's resources. No call may be in progress or start afterwards.
func (e *Engine) Close() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return nil
	}
	e.closed = true
	ctx := context.Background()
	var err error
	if e.runtime != nil {
		err = e.runtime.Close(ctx)
	}
	if e.cache != nil {
		err = errors.Join(err, e.cache.Close(ctx))
	}
	e.memories.close()
	return err
}

// Function is a compiled zone function and its limits. It is safe for concurrent use.
type Function struct {
	name        string
	engine      *Engine
	program     *program
	timeout     time.Duration
	output      int
	memory      int64
	environment []variable // sorted by name
	state       *state
	identity    string
}

type variable struct{ name, value string }

// state holds the queues and counters that survive replacement of a function's module.
type state struct {
	place       place
	light, long line // processor queues
	counts      Counts
}

// Compile compiles f under the workspace plan's ceilings. old is the previous function with this
// name, or nil. The two share counters and concurrency limits.
func (e *Engine) Compile(name string, f zone.Function, ceilings zone.Ceilings, old *Function) (*Function, error) {
	limits := LimitsOf(f, ceilings)
	p, err := e.program(f.Module, int64(limits.Memory))
	if err != nil {
		return nil, fmt.Errorf("function %s: %w", name, err)
	}
	out := &Function{
		name: name, engine: e, program: p, timeout: time.Duration(limits.Timeout), output: int(limits.Output),
		memory: min(int64(limits.Memory)/metering.PageSize*metering.PageSize, p.most), state: new(state),
		environment: sortedVariables(f.Variables()),
	}
	out.identity = out.digest()
	if old != nil && old.engine == e {
		out.state = old.state
	}
	return out, nil
}

// Limits holds the resource limits for one call.
type Limits struct {
	Memory, Output zone.Size
	Timeout        zone.Duration
}

// LimitsOf returns f's limits, capped by ceilings. Unset limits default to the ceiling.
func LimitsOf(f zone.Function, ceilings zone.Ceilings) Limits {
	c := ceilings.Effective()
	l := Limits{c.FunctionMemory, c.FunctionOutput, c.FunctionTime}
	if f.Memory > 0 {
		l.Memory = min(l.Memory, f.Memory)
	}
	if f.Output > 0 {
		l.Output = min(l.Output, f.Output)
	}
	if f.Timeout > 0 {
		l.Timeout = min(l.Timeout, f.Timeout)
	}
	return l
}

// Name returns the function's name within its zone.
func (f *Function) Name() string { return f.name }

// Identity returns a digest of the function's code, limits and environment.
func (f *Function) Identity() string { return f.identity }

func (f *Function) digest() string {
	h := blake3.New()
	h.Write(f.program.key[:])
	fmt.Fprintf(h, "%d %d %d", f.timeout, f.output, f.memory)
	for _, v := range f.environment {
		fmt.Fprintf(h, " %q %q", v.name, v.value)
	}
	return string(h.Sum(nil))
}

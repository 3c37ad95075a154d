package zonecmd

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/edge/function"
	"github.com/guardyn-edge/guardyn/edge/simulator"
	"github.com/guardyn-edge/guardyn/edge/web"
	"github.com/guardyn-edge/guardyn/internal/syntax/metering"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

func (a *Commands) FunctionCommand() *cobra.Command {
	cmd := objectCommand(a, objects[zone.Function, client.FunctionSummary]{
		verb: "function", short: "Manage WebAssembly functions", kind: kinds.Function.Kind,
		size:    kinds.Function.Describe,
		summary: func(f client.FunctionSummary) string { return fmt.Sprintf("%d bytes", f.Bytes) },
	})
	cmd.AddCommand(a.functionAddCommand(), a.functionTestCommand(), a.functionSecretCommand())
	return cmd
}

// functionFlags holds the flags for a function's limits and environment.
type functionFlags struct {
	memory, timeout, output string
	environment             []string
}

func (f *functionFlags) register(cmd *cobra.Command) {
	cmd.Flags().Var(cmdutil.TextValue{Text: &f.memory, Kind: "SIZE"}, "memory", "memory limit per call, such as 16MiB")
	cmd.Flags().Var(cmdutil.TextValue{Text: &f.timeout, Kind: "DURATION"}, "timeout", "time limit per call, such as 200ms")
	cmd.Flags().Var(cmdutil.TextValue{Text: &f.output, Kind: "SIZE"}, "output", "output limit per call, such as 1MiB")
	cmd.Flags().StringArrayVar(&f.environment, "env", nil, "set an environment variable for the module, as "+
		"`NAME=VALUE` (repeatable)")
}

// apply copies the given flags into a function and reports all invalid values together.
func (f *functionFlags) apply(to *zone.Function) error {
	var problems []error
	set := func(flag, text string, parse func(string) error) {
		if text == "" {
			return
		}
		if err := parse(text); err != nil {
			problems = append(problems, fmt.Errorf("--%s: %w", flag, err))
		}
	}
	set("memory", f.memory, func(s string) (err error) { to.Memory, err = zone.ParseSize(s); return err })
	set("timeout", f.timeout, func(s string) (err error) { to.Timeout, err = zone.ParseDuration(s); return err })
	set("output", f.output, func(s string) (err error) { to.Output, err = zone.ParseSize(s); return err })
	for _, v := range f.environment {
		name, value, ok := strings.Cut(v, "=")
		if !ok {
			problems = append(problems, fmt.Errorf("--env: %q is not NAME=VALUE", v))
			continue
		}
		if to.Environment == nil {
			to.Environment = make(map[string]string)
		}
		to.Environment[name] = value
	}
	return errors.Join(problems...)
}

// readModule reads a WebAssembly module and validates it as a node would. A module to upload must
// also fit in a request.
func (a *Commands) readModule(path string, f *zone.Function, upload bool) error {
	code, name, err := a.ReadFile(path, int64(zone.MaxModule))
	if err != nil {
		return err
	}
	if err := checkModuleSize(name, len(code)); err != nil && upload {
		return err
	}
	f.Module = code
	if _, err := f.Normalize(); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if _, err := metering.Rewrite(code, int64(function.LimitsOf(*f, zone.Ceilings{}).Memory)); err != nil {
		return cmdutil.Hint(fmt.Errorf("%s: nodes would reject this module: %w", name, err), "build it for WASI preview 1, for example with "+
			"GOOS=wasip1 GOARCH=wasm go build")
	}
	return nil
}

const smallerModule = "write it in Rust, C or TinyGo, or avoid large Go packages such as net/http"

// maxUploadedModule is the largest module whose base64 text fits in a request.
const maxUploadedModule = zone.Size(kinds.LargeBytes / 4 * 3)

// checkModuleSize refuses a module that no plan would let the control plane accept.
func checkModuleSize(path string, size int) error {
	if zone.Size(size) < maxUploadedModule {
		return nil
	}
	return cmdutil.Hint(fmt.Errorf("%s has %.1f MiB, but a module must be under %s; by default, the plan's function_size allows %s",
		path, float64(size)/(1<<20), maxUploadedModule, zone.Ceilings{}.Effective().FunctionSize), "%s", smallerModule)
}

// warnOfLargeModule warns of a module that needs more than the default plan.
func (a *Commands) warnOfLargeModule(size int) {
	if limit := (zone.Ceilings{}).Effective().FunctionSize; zone.Size(size) > limit {
		a.Notef("warning: the module has %.1f MiB, and cannot be published unless the plan's function_size is above its default of %s; %s\n",
			float64(size)/(1<<20), limit, smallerModule)
	}
}

func (a *Commands) functionAddCommand() *cobra.Command {
	var flags functionFlags
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "add ZONE NAME FILE.wasm",
		Short: "Create a function or replace its module",
		Long: `Create a function or replace its module. The module must target WASI preview 1. It is validated
before upload with the same checks that nodes use.

Omitted flags keep their current values. A new function's limits default to the workspace plan's.
To call the function, add a rule to the function phase.`,
		Args: cmdutil.Args(3, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			var f zone.Function
			var problem *client.Error
			before, _, err := c.Function(cmd.Context(), args[0], args[1])
			switch {
			case err == nil:
				f = *before
			case !errors.As(err, &problem) || problem.Status != http.StatusNotFound:
				return err
			}
			if err := flags.apply(&f); err != nil {
				return err
			}
			if err := a.readModule(args[2], &f, true); err != nil {
				return err
			}
			now, _, err := c.PutFunction(cmd.Context(), args[0], args[1], f, client.WriteOptions{})
			if err != nil {
				return err
			}
			a.warnOfLargeModule(len(now.Module))
			if a.JSON {
				return a.PrintJSON(now)
			}
			a.Printf("%s: function %s has %d bytes; %s\n", args[0], args[1], len(now.Module), a.NotLive(args[0]))
			return nil
		},
	})
	flags.register(cmd)
	return cmd
}

// functionRequest is the file that gdn function test reads.
type functionRequest struct {
	simulator.Request
	Body string `json:"body"`
}

func (a *Commands) functionTestCommand() *cobra.Command {
	var flags functionFlags
	var file, module string
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "test ZONE NAME --request FILE",
		Short: "Run a function locally and show its response and resource usage",
		Long: `Run a function locally, as a node would. Print its resource usage and the response that a client
would receive. Rules are not evaluated. The function's own limits apply, or the workspace plan
defaults if it sets none.

By default, the command fetches the saved function. It honours X-Forwarded-For and X-Forwarded-Proto
from clients in the zone's trusted_proxies. With --module, it runs a local file without contacting
the control plane, and trusts no proxies.

FILE has the same format as for gdn rules test, plus a request body:

  method: POST
  url: https://www.example.com/path?a=1
  headers: {content-type: text/plain}
  body: hello`,
		Args: cmdutil.Args(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if file == "" {
				return cmdutil.Usagef(cmd, "%s needs --request FILE", cmd.CommandPath())
			}
			var in functionRequest
			if err := a.ReadYAML(file, &in); err != nil {
				return err
			}
			name, err := zone.ParseName(args[0])
			if err != nil {
				return err
			}
			var f zone.Function
			settings := new(zone.Settings)
			if module == "" {
				c, err := a.Client()
				if err != nil {
					return err
				}
				edited, _, err := c.Function(cmd.Context(), args[0], args[1])
				if err != nil {
					return err
				}
				f = *edited
				if settings, _, err = c.Settings(cmd.Context(), args[0]); err != nil {
					return err
				}
			}
			seen, err := simulator.Parse(in.Request, name, settings)
			if err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
			if err := flags.apply(&f); err != nil {
				return err
			}
			if module != "" {
				if err := a.readModule(module, &f, false); err != nil {
					return err
				}
			}
			r := &function.Request{
				Method: seen.Method, Scheme: seen.Scheme, Host: seen.Host, Authority: seen.Authority, Client: seen.Client, Header: seen.Header,
			}
			r.Path, r.Query = seen.ForwardedParts()
			if in.Body != "" {
				r.Body, r.Length = strings.NewReader(in.Body), int64(len(in.Body))
			}
			return a.testFunction(cmd, args[1], f, r)
		},
	})
	flags.register(cmd)
	cmd.Flags().StringVar(&file, "request", "", "YAML `FILE` that describes the request")
	cmd.Flags().StringVar(&module, "module", "", "run the local module `FILE.wasm` instead of the saved function")
	return cmd
}

// functionOutcome is the result printed by gdn function test.
type functionOutcome struct {
	Status      int         `json:"status"` // status that a node would return
	Headers     http.Header `json:"headers,omitempty"`
	Body        string      `json:"body,omitempty"`
	Failure     string      `json:"failure,omitempty"`
	Stderr      string      `json:"stderr,omitempty"`
	CompileTime float64     `json:"compile_seconds"`
	Time        float64     `json:"seconds"`
	Memory      int64       `json:"memory_bytes"`
	Output      int         `json:"output_bytes"`
}

// testFunction calls a function and prints the result. It returns an error if the call produced no
// response.
func (a *Commands) testFunction(cmd *cobra.Command, name string, f zone.Function, r *function.Request) error {
	engine, err := function.New(function.Config{Logger: a.Logger()})
	if err != nil {
		return err
	}
	defer engine.Close() //nolint:errcheck // the process ends
	compiled, err := engine.Compile(name, f, zone.Ceilings{}, nil)
	if err != nil {
		return err
	}
	compileTime := engine.Metrics().CompileTime
	resp, err := compiled.Call(cmd.Context(), r)
	o := functionOutcome{CompileTime: compileTime.Seconds()}
	var usage function.Usage
	var failed *function.Error
	switch {
	case err == nil:
		defer resp.Close()
		h := make(http.Header, len(resp.Header)+1)
		if web.FunctionAnswer(h, resp); r.Method == http.MethodHead {
			resp.Body = nil
		}
		delete(h, "Cache-Tag")      // consumed by the cache
		delete(h, "Content-Length") // implied by the body
		o.Status, o.Headers, o.Body, usage = resp.Status, h, string(resp.Body), resp.Usage
	case errors.As(err, &failed):
		if o.Status, usage = http.StatusBadGateway, failed.Usage; failed.Kind.Overrun() || failed.Kind == function.Busy {
			o.Status = http.StatusServiceUnavailable
		}
		o.Failure = failed.Kind.String() + ": " + failed.Reason
	default:
		return err
	}
	o.Stderr, o.Time, o.Memory, o.Output = string(usage.Stderr), usage.Time.Seconds(), usage.Memory, usage.Output
	limits := function.LimitsOf(f, zone.Ceilings{})
	if a.JSON {
		if err := a.PrintJSON(o); err != nil {
			return err
		}
	} else {
		a.printFunction(&o, &limits, compileTime, usage.Time)
	}
	if failed != nil {
		return fmt.Errorf("function %s failed: %s", name, failed.Kind)
	}
	return nil
}

func (a *Commands) printFunction(o *functionOutcome, limits *function.Limits, compileTime, took time.Duration) {
	a.Printf("answers %d %s\n", o.Status, http.StatusText(o.Status))
	for _, name := range slices.Sorted(maps.Keys(o.Headers)) {
		for _, v := range o.Headers[name] {
			a.Printf("  %s: %s\n", name, v)
		}
	}
	if o.Failure != "" {
		a.Printf("failed: %s\n", o.Failure)
	}
	if o.Body != "" {
		fmt.Fprintf(a.Stdout, "\n%s", safetext.TerminalLines(o.Body))
		if !strings.HasSuffix(o.Body, "\n") {
			a.Printf("\n")
		}
	}
	if o.Stderr != "" {
		fmt.Fprintf(a.Stdout, "\nstandard error:\n%s\n", safetext.TerminalLines(strings.TrimSuffix(o.Stderr, "\n")))
	}
	a.Printf("\ntime      %s of %s\nmemory    %s of %s\noutput    %s of %s\ncompiled  in %s\n",
		took.Round(time.Microsecond), time.Duration(limits.Timeout), zone.Size(o.Memory), limits.Memory, zone.Size(o.Output), limits.Output,
		compileTime.Round(time.Millisecond))
}

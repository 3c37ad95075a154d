// Package cmdutil has what all commands share: the streams and global flags of an invocation,
// the choice of a control plane, variables, flag values, errors and output. It defines no command.
package cmdutil

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
)

// Env holds a command's standard streams, environment variables and terminal properties.
type Env struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Environ holds the variables as KEY=VALUE.
	Environ []string
	// StdoutIsTerminal enables colours, and StderrIsTerminal enables progress output.
	StdoutIsTerminal, StderrIsTerminal bool
	// TerminalSize returns the current terminal size, or zeros if it is unknown. It may be nil.
	TerminalSize func() (columns, rows int)
	// ReadSecret reads a line without echo. It is nil unless Stdin is a terminal.
	ReadSecret func(context.Context) (string, error)
	// Transport, if not nil, carries the requests to the control plane. Simulations set it.
	Transport http.RoundTripper
}

// Getenv returns the last value of a variable, "" when it is not set.
func (e Env) Getenv(name string) string {
	value, _ := e.Lookup(name)
	return value
}

func (e Env) Lookup(name string) (value string, ok bool) {
	for _, kv := range e.Environ {
		if k, v, found := strings.Cut(kv, "="); found && k == name {
			value, ok = v, true
		}
	}
	return value, ok
}

// Invocation holds the environment and global flags of one run of gdn.
type Invocation struct {
	Env
	Args      []string // unparsed command line
	APIURL    string
	TokenFile string
	Context   string
	Process   *restart.Process
	JSON      bool
	Verbose   bool

	Command *cobra.Command // nil until it runs
	// ImpliedArgs holds the arguments that the command has chosen itself, for repeating it.
	ImpliedArgs []string
	// ReadStdin means that the command has consumed its standard input.
	ReadStdin bool
}

// Interactive reports whether a person at a terminal reads the output and can answer questions.
func (a *Invocation) Interactive() bool { return a.ReadSecret != nil && a.StdoutIsTerminal && !a.JSON }

// Prompter returns a function that asks a question, and reports whether the answer is yes. Without a
// terminal it asks nothing.
func (a *Invocation) Prompter(ctx context.Context) func(question string) bool {
	if !a.Interactive() {
		return func(string) bool { return false }
	}
	answers := bufio.NewScanner(a.Stdin)
	return func(question string) bool {
		a.Write(question + " [y/N] ")
		yes := make(chan bool, 1)
		go func() { // a read from a terminal cannot be interrupted
			yes <- answers.Scan() && slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answers.Text())))
		}()
		select {
		case answer := <-yes:
			return answer
		case <-ctx.Done():
			a.Write("\n")
			return false
		}
	}
}

// AwaitYes reads the reply to a question, and returns declined unless it is yes.
func (a *Invocation) AwaitYes(ctx context.Context, declined error) error {
	reply := make(chan string, 1)
	go func() {
		// The read cannot be interrupted. After a cancellation it ends with the process.
		line, _ := bufio.NewReader(a.Stdin).ReadString('\n')
		reply <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case word := <-reply:
		if word == "y" || word == "yes" {
			return nil
		}
	}
	return declined
}

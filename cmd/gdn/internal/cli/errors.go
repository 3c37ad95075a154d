package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/internal/sys/sqlconn"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// usageError reports an invalid command line.
type usageError struct {
	message string
	hint    string
}

func (e *usageError) Error() string { return e.message }

func usagef(cmd *cobra.Command, format string, args ...any) *usageError {
	return &usageError{
		message: fmt.Sprintf(format, args...),
		hint:    "usage: " + cmd.UseLine() + "; " + cmd.CommandPath() + " --help has details",
	}
}

// hinted is an error with a suggested fix.
type hinted struct {
	error
	hint string
}

func (e *hinted) Unwrap() error { return e.error }

func hint(err error, format string, args ...any) error {
	return &hinted{error: err, hint: fmt.Sprintf(format, args...)}
}

// exitCode is an error that sets the exit code without printing a message.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit %d", int(e)) }

// lineErrors is a list of problems printed one per line, followed by a summary.
type lineErrors struct {
	summary string
	lines   []string
	hint    string
	cause   error // underlying error, if any
}

func (e *lineErrors) Error() string { return e.summary }

func (e *lineErrors) Unwrap() error { return e.cause }

// notFoundError is the message for a name that a listing lacks. It has the code of the API's 404.
type notFoundError string

func (e notFoundError) Error() string { return string(e) }

// report prints err and its hint, and returns the exit code. With --json it prints one line of
// JSON.
func (a *app) report(err error) int {
	if err == nil {
		return 0
	}
	var code exitCode
	if errors.As(err, &code) {
		return int(code)
	}
	message := err.Error()
	text, next := a.explain(err)
	if text != "" {
		message = text
	}
	message, next = a.advise(err, message, next)
	exit := exitError
	var usage *usageError
	if errors.As(err, &usage) && !a.wantsDetailedExitCode() {
		exit = exitUsage
	}
	var ended *endedError
	if errors.As(err, &ended) {
		exit = ended.exit
	}
	if e, ok := errors.AsType[*changeError](err); ok {
		exit = e.exit
	}
	if e, ok := errors.AsType[*bridgeWaitError](err); ok {
		exit = e.exit
	}
	if a.wantsJSON(err) {
		a.printJSONError(err, message, next, exit)
		return exit
	}
	var lines *lineErrors
	if errors.As(err, &lines) {
		for _, line := range lines.lines {
			fmt.Fprintln(a.Stderr, safetext.Terminal(line))
		}
	}
	fmt.Fprintln(a.Stderr, "error: "+safetext.TerminalLines(message))
	if next != "" {
		fmt.Fprintln(a.Stderr, "hint: "+safetext.TerminalLines(next))
	}
	return exit
}

// wantsDetailedExitCode reports whether the caller would take exit code 2 for "there are differences".
// The arguments may not parse, and the flag itself may be the one that is mistyped.
func (a *app) wantsDetailedExitCode() bool {
	return slices.ContainsFunc(a.args, func(arg string) bool {
		return strings.HasPrefix(arg, "--detailed") && !strings.HasSuffix(arg, "=false")
	})
}

// explain returns a hint for err and, if its text is not useful to users, a replacement message.
func (a *app) explain(err error) (message, next string) {
	var usage *usageError
	var withHint *hinted
	var lines *lineErrors
	var ended *endedError
	var served *servedError
	var change *changeError
	var network *url.Error
	var op *net.OpError
	var database *sqlconn.ConnectError
	var address *net.AddrError
	var authority x509.UnknownAuthorityError
	var name x509.HostnameError
	switch {
	case errors.As(err, &usage):
		return "", usage.hint
	case errors.As(err, &withHint):
		return "", withHint.hint
	case errors.As(err, &lines):
		return "", lines.hint
	case errors.As(err, &ended):
		return "", ended.hint(a.undoID)
	case errors.As(err, &served):
		return "", served.hint
	case errors.As(err, &change):
		return "", change.hint
	case errors.Is(err, context.Canceled):
		return "interrupted", ""
	}
	if message, next := explainAPI(err); message != "" || next != "" {
		return message, next
	}
	switch {
	case errors.As(err, &database):
		return "", "check that PostgreSQL is running and the URL is correct; " + envDatabaseURL + " sets the control plane's database URL"
	case errors.As(err, &op) && op.Op == "listen" && errors.As(err, &address):
		return "", "write HOST:PORT, or :PORT for every address of this machine"
	case errors.As(err, &op) && op.Op == "listen" && errors.Is(err, fs.ErrPermission):
		return "", "ports below 1024 need root or CAP_NET_BIND_SERVICE; use sudo, the packaged service or a higher port"
	case errors.As(err, &op) && op.Op == "listen":
		return "", "the address is in use or does not belong to this machine; choose another"
	case errors.As(err, &authority):
		return "", "to trust a private CA, set SSL_CERT_FILE to a PEM file that contains its certificate"
	case errors.As(err, &name):
		return "", "use a host name that the server's certificate covers"
	}
	if errors.As(err, &network) || errors.As(err, &op) {
		return "", "is the control plane running there? Start one with gdn standalone, gdn serve or gdn dev, or set GUARDYN_API_URL or GUARDYN_CONTEXT"
	}
	return "", ""
}

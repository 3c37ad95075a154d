// Package doctor finds out why a zone, a site or an installation does not work. It sees only what
// the caller's API client, a DNS resolver and HTTP requests show.
//
// A host is checked in three parts. Its entrances are the addresses of the nodes and those in DNS,
// and a probe shows which of them lead to a node. Each path is then visited at each entrance, as a
// browser would. A fault that shows at the nodes belongs to the rules or the origin, and one that
// shows only at a published address belongs to the connection.
//
// The requests that nodes saw fail are then sent again, and the nodes run the zone's list of checks.
package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

const (
	// Timeout limits a whole run.
	Timeout = 45 * time.Second
	// MaxSites limits the sites that are checked for a zone.
	MaxSites = 10
	// maxListed limits the items that one step names.
	maxListed = 8
)

// Status is the outcome of a step.
type Status string

// A step is OK only if the expected result was observed. One that could not be checked is Skipped.
const (
	OK      Status = "ok"
	Warning Status = "warning"
	Failed  Status = "failed"
	Skipped Status = "skipped"
)

// Step is the result of one check.
type Step struct {
	// Name is stable. Host is empty if the step concerns the whole zone or installation.
	Name   string `json:"name"`
	Host   string `json:"host,omitempty"`
	Status Status `json:"status"`
	// Path is the prefix or page that was requested, unless it is the first page.
	Path string `json:"path,omitempty"`
	// Optional is set if the step need not be OK for the run to be confirmed.
	Optional bool `json:"optional,omitzero"`
	// Observed is what was found, or why the step was skipped.
	Observed string `json:"observed"`
	// Fix says what to do. Commands, if any, do it when run in order.
	Fix      string   `json:"fix,omitempty"`
	Commands []string `json:"commands,omitempty"`

	// Actions names what the fix and its commands do, for a front end that has no commands.
	Actions []remedy.Action `json:"-"`
	// These replace Observed and Fix in such a front end, unless they are empty.
	plainObserved, plainFix string
}

// Plain returns Observed and Fix without the commands that Actions stands for.
func (s Step) Plain() (observed, fix string) {
	return cmp.Or(s.plainObserved, s.Observed), cmp.Or(s.plainFix, s.Fix)
}

// Report lists steps in the order of a visitor's path.
type Report struct {
	Zone  string `json:"zone,omitempty"`
	Steps []Step `json:"steps"`
}

// Count returns the number of steps with a status.
func (r *Report) Count(status Status) (n int) {
	for _, s := range r.Steps {
		if s.Status == status {
			n++
		}
	}
	return n
}

func (r *Report) add(name string, s Step) {
	s.Name = name
	r.Steps = append(r.Steps, s)
}

func (s Status) saying(format string, args ...any) Step {
	return Step{Status: s, Observed: fmt.Sprintf(format, args...)}
}

func unchecked(err error) Step { return Skipped.saying("could not check: %v", err) }

func (s Step) fix(format string, args ...any) Step {
	s.Fix, s.plainFix = fmt.Sprintf(format, args...), ""
	return s
}

// plainly gives the fix in words that need no command. It must follow fix.
func (s Step) plainly(format string, args ...any) Step {
	s.plainFix = fmt.Sprintf(format, args...)
	return s
}

// otherwise adds a clause to the fix.
func (s Step) otherwise(format string, args ...any) Step {
	clause := "; " + fmt.Sprintf(format, args...)
	_, plain := s.Plain()
	s.Fix, s.plainFix = s.Fix+clause, plain+clause
	return s
}

// by names an action of the fix.
func (s Step) by(a remedy.Action) Step {
	if a != remedy.None && !slices.Contains(s.Actions, a) {
		s.Actions = append(slices.Clip(s.Actions), a)
	}
	return s
}

// fixProblem sets the fix of a runtime problem.
func (s Step) fixProblem(p client.RuntimeProblem) Step {
	return s.remedy(remedy.Offer(*p.Remedy))
}

// remedy sets a declared fix. Its commands are part of the text, because they are only one of the ways
// to apply it.
func (s Step) remedy(fix remedy.Offer) Step {
	if remedy.Action(fix.Action) == remedy.Diagnose { // its command is the one that is running
		fix.Commands = nil
	}
	return s.fix("%s", fix).plainly("%s", fix.Text).by(remedy.Action(fix.Action))
}

func (s Step) run(format string, args ...any) Step {
	s.Commands = append(slices.Clip(s.Commands), fmt.Sprintf(format, args...))
	return s
}

// Checker runs checks with the permissions of API's token.
type Checker struct {
	API *client.Client
	// Resolvers are recursive resolvers. If there are none, the system's are used.
	Resolvers []netip.AddrPort
	// Network carries queries and requests. It may be nil.
	Network network.Network
	// Local is set on the control plane's machine, where nodes on loopback are within reach.
	Local bool
	// Remote is set if the caller is not a user of this machine. Requests then go only to the nodes,
	// never to an address that a record or a redirect names. A tenant is not shown the resolver's
	// address, or the private addresses that it returns.
	Remote bool
	// Server is nil unless API leads to a standalone server on this machine.
	Server *Server
}

// ErrNotOperator is the error of Installation for other callers.
var ErrNotOperator = errors.New("only an operator can check the installation")

func isStatus(err error, status int) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Status == status
}

// found converts the result of reading an object that may not exist.
func found(err error) (bool, error) {
	if isStatus(err, http.StatusNotFound) {
		return false, nil
	}
	return err == nil, err
}

// filter returns the items that satisfy keep, in a new slice.
func filter[T any](items []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !keep(item) })
}

// groupBy returns the items that share a key, in the order of their first appearance.
func groupBy[T any](items []T, key func(T) string) (groups [][]T) {
	index := map[string]int{}
	for _, item := range items {
		at, known := index[key(item)]
		if !known {
			at = len(groups)
			index[key(item)] = at
			groups = append(groups, nil)
		}
		groups[at] = append(groups[at], item)
	}
	return groups
}

// list joins up to maxListed items.
func list[T any](items []T, separator string) string {
	var texts []string
	for _, item := range items[:min(len(items), maxListed)] {
		texts = append(texts, fmt.Sprint(item))
	}
	return strings.Join(plural.WithRest(texts, len(items)), separator)
}

func messages(problems []client.Problem) string {
	var texts []string
	for _, p := range problems {
		text := strings.TrimSuffix(p.Message, ".")
		if p.Object != "" {
			text = p.Object + ": " + text
		}
		texts = append(texts, text)
	}
	return list(texts, "; ")
}

// quote protects a word of a command from the shell.
func quote(word any) string {
	return remedy.Quote(fmt.Sprint(word))
}

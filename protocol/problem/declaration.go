package problem

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// Severity says how urgent a problem is.
type Severity string

// The severities.
const (
	Failing Severity = "failing" // it makes the health of its zone failing, if it has a zone
	Warning Severity = "warning"
	Notice  Severity = "notice" // it needs no action, so only the API and the metrics have it
)

// Declaration describes one class of problem. Status, doctor, the console, metrics, the webhook and
// the reference page derive from it.
type Declaration struct {
	Code     Code
	Severity Severity
	Subject  Kind
	// Outside means that the control plane finds the problem in its checks of delegations, and no node does.
	Outside bool
	// Cause is the general cause. Each problem has its own, more exact one.
	Cause string
	// Fixes holds the alternatives, best first. See [remedy.Choose].
	Fixes []remedy.Fix
	// Follows lists the problems of which this is a consequence if they are Within the same scope.
	// It is hidden while one of them lasts.
	Follows []Code
	Within  Scope
}

// Scope says what a consequence has in common with its cause.
type Scope int

// The scopes.
const (
	SameObject Scope = iota
	SameHost
	SameZone
)

// Declarations returns every class of problem.
func Declarations() []Declaration {
	return slices.Concat(ofOrigins, ofPaths, ofOtherObjects, ofCertificates, ofSigning, ofZones, ofDelegations, ofNodes, ofControlPlane, ofDatabase)
}

var byCode = func() map[Code]Declaration {
	all := map[Code]Declaration{}
	for _, d := range Declarations() {
		all[d.Code] = d
	}
	return all
}()

// Declared reports whether c has a declaration. Validation errors have none.
func (c Code) Declared() bool {
	_, ok := byCode[c]
	return ok
}

// Declaration returns the declaration of c. A newer node can report a code that this build does not
// know, which gets a general one.
func (c Code) Declaration() Declaration {
	if d, ok := byCode[c]; ok {
		return d
	}
	return Declaration{Code: c, Severity: Failing, Cause: "The problem is unknown to this release.", Fixes: diagnose("check the zone")}
}

// Clause returns the general cause as a part of a message.
func (c Code) Clause() string {
	sentence := strings.TrimSuffix(c.Declaration().Cause, ".")
	return strings.ToLower(sentence[:1]) + sentence[1:]
}

// OfPlatform reports whether the problem concerns a node, the control plane or its database.
func (c Code) OfPlatform() bool {
	subject := c.Declaration().Subject
	return subject == Node || subject == ControlPlane || subject == Database
}

// Offer returns the fix for a target that the reader may use.
func (c Code) Offer(t remedy.Target, reader remedy.Rights) remedy.Offer {
	return remedy.Choose(c.Declaration().Fixes, t, reader)
}

// General returns the fix that suits any target. Its text has no variables.
func (c Code) General() remedy.Fix {
	fixes := c.Declaration().Fixes
	return fixes[len(fixes)-1]
}

// Fix says how to remove a problem, where neither its target nor its reader is known, as in a log.
func (c Code) Fix() string { return c.General().Text }

// DNSCodes lists the problems of signing and transfers.
func DNSCodes() []Code { return codesOf(ofSigning) }

// NodeCodes lists the problems of nodes.
func NodeCodes() []Code { return codesOf(ofNodes) }

func codesOf(declared []Declaration) (codes []Code) {
	for _, d := range declared {
		codes = append(codes, d.Code)
	}
	return codes
}

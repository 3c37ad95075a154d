package impact

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

// This file identifies the findings of a change that an operator can accept.
//
// Suppose that a new from.topic of route temps matches no recent message. The member that notices this
// votes against the change, and its reason ends with the Offer of the ID silent:temps. The operator saves
// the document again with that ID, and the new rollout carries it to every member as a Set. The document
// does not contain it, so it does not outlast the change.

// Kind is the part of a finding's ID before the colon. A route's or session's ID follows it.
type Kind string

// Kinds of findings.
const (
	Silent   Kind = "silent"   // the route receives nothing
	Excluded Kind = "excluded" // its filter passes nothing
	Failing  Kind = "failing"  // it fails on recent messages, whose format may be obsolete
	Withheld Kind = "withheld" // its new login may not read some topics
	Down     Kind = "down"     // the session is down, so the routes from it cannot be tested
)

// maxFindings is how many findings fit in the name of a rollout's proposer.
const maxFindings = 16

func (k Kind) id(subject string) string { return string(k) + ":" + subject }

// Offer returns the end of the description of a finding that stops a change.
func (k Kind) Offer(subject string) string {
	return " (ID for put --accept: " + k.id(subject) + ")"
}

var offerSyntax = regexp.MustCompile(`--accept: ([a-z]+:[\w.-]+)\)`)

// Offered returns the IDs in a rollout's reason, which is all that members share of their findings.
func Offered(reason string) (ids []string) {
	for _, match := range offerSyntax.FindAllStringSubmatch(reason, -1) {
		if !slices.Contains(ids, match[1]) {
			ids = append(ids, match[1])
		}
	}
	return ids
}

// Set holds short hashes of the accepted IDs, separated by commas.
type Set string

// NewSet validates the IDs that an operator has given for d.
func NewSet(d *document.Document, ids []string) (Set, error) {
	if len(ids) > maxFindings {
		return "", fmt.Errorf("cannot accept %d findings: the limit is %d, so divide the change", len(ids), maxFindings)
	}
	var hashes []string
	for _, id := range ids {
		if err := validate(d, id); err != nil {
			return "", fmt.Errorf("cannot accept %.100q: %w", id, err)
		}
		hashes = append(hashes, hashOf(id))
	}
	return Set(strings.Join(hashes, ",")), nil
}

func validate(d *document.Document, id string) error {
	switch kind, subject, _ := strings.Cut(id, ":"); Kind(kind) {
	case Silent, Excluded, Failing, Withheld:
		if _, exists := d.Route(subject); !exists {
			return fmt.Errorf("the document has no route %.100q", subject)
		}
	case Down:
		if _, exists := d.Session(subject); !exists {
			return fmt.Errorf("the document has no session %.100q", subject)
		}
	default:
		return errors.New("use the ID from the refusal, such as silent:ROUTE")
	}
	return nil
}

func hashOf(id string) string { return fmt.Sprintf("%.3x", sha256.Sum256([]byte(id))) }

// Has reports whether a finding is accepted.
func (s Set) Has(k Kind, subject string) bool {
	return strings.Contains(string(s), hashOf(k.id(subject)))
}

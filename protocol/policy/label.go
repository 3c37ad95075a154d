package policy

import (
	"errors"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/lazyregexp"
)

// MaxLabels is the maximum number of labels on a node.
const MaxLabels = 32

// Label is a node label in the form KEY=VALUE.
type Label string

var labelSyntax = lazyregexp.New(`^[A-Za-z0-9._/-]{1,63}=[A-Za-z0-9._/-]{1,63}$`)

// Check returns an error if l is malformed.
func (l Label) Check() error {
	if !labelSyntax().MatchString(string(l)) {
		return errors.New("want KEY=VALUE, each of 1 to 63 letters, digits, dots, slashes, underscores or hyphens")
	}
	return nil
}

// In reports whether labels includes l.
func (l Label) In(labels map[string]string) bool {
	key, value, ok := strings.Cut(string(l), "=")
	return ok && labels[key] == value
}

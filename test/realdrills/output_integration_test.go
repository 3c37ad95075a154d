//go:build integration && realdrills

package realdrills

import (
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/test/support/testoutput"
)

// This file reads the text that gdn apply prints for a person.

// Exit codes of gdn apply.
const (
	exitAborted  = 3
	exitReverted = 4
)

func (o output) text() testoutput.Output {
	return testoutput.Output(string(o.stdout) + string(o.stderr))
}

// stoppedAs returns what the safeguards decided, or unfinished if the apply failed for another reason.
func (o output) stoppedAs() outcome {
	switch {
	case o.exit == exitReverted:
		return reverted
	case o.exit == exitAborted, len(o.offeredEffects()) > 0:
		return refused
	}
	return unfinished
}

// An offeredEffect is a harmful effect, with the flag that accepts it.
type offeredEffect struct{ text, flag string }

// effectLines matches the two lines of a harmful effect.
var effectLines = regexp.MustCompile(`(?m)^  ! (.*)\n.*\bID (\S+)$`)

func (o output) offeredEffects() (effects []offeredEffect) {
	for _, match := range effectLines.FindAllStringSubmatch(string(o.text()), -1) {
		effects = append(effects, offeredEffect{strings.Join(strings.Fields(match[1]), " "), "--accept=" + match[2]})
	}
	return effects
}

package nodeproto

import (
	"regexp"
	"strings"
)

// Blame is the part of a node's refusal that concerns one zone or one TLS host.
type Blame struct {
	Zone, Host string // exactly one is set
	Message    string
}

// blameLine is part of the node protocol, because a vote carries only text: a refusal introduces
// each zone's failure with "zone NAME: " or "TLS host NAME: ".
var blameLine = regexp.MustCompile(`(?:^|: )(?:zone (\S+): (.*)|(TLS host (\S+): .*?)(?: \(\d+ hosts failed\))?)$`)

// blameSeparator matches a line break, also after it was escaped or replaced for display.
var blameSeparator = regexp.MustCompile(`(?:\\n|\\x0a|[\s\x{fffd}])(zone \S+: )`)

// ParseBlame splits the text of a refusal or of a vote against a rollout by zone.
func ParseBlame(reason string) (found []Blame) {
	for line := range strings.SplitSeq(blameSeparator.ReplaceAllString(reason, "\n$1"), "\n") {
		if m := blameLine.FindStringSubmatch(line); m != nil {
			found = append(found, Blame{Zone: m[1], Host: m[4], Message: m[2] + m[3]})
		}
	}
	return found
}

// Package topic implements the topic filters and destination templates of routes, and detects
// overlap between them.
//
// MQTT and HTTP topics consist of levels separated by '/'. In a filter, '+' matches one level and a
// final '#' matches any number (MQTT 5.0 §4.7). NATS subjects consist of tokens separated by '.',
// where '*' matches one token and '>' matches one or more.
//
// A filter captures the text matched by each wildcard. A template refers to the captures as {1},
// {2} and so on, and to the whole topic as {topic}.
package topic

// Style describes the topic syntax of a protocol.
type Style struct {
	Separator string // between levels
	One       string // wildcard for exactly one level
	Rest      string // wildcard for all remaining levels; must be last
	// RestMayBeEmpty lets Rest match zero levels, so that "a/#" matches "a".
	RestMayBeEmpty bool
	// Hidden, if set, is the prefix of topics that a leading wildcard does not match (MQTT 5.0
	// §4.7.2).
	Hidden string
	// EmptyLevels allows empty levels, as in "a//b".
	EmptyLevels bool
}

// Supported topic styles. HTTP paths use the MQTT style, without the leading slash.
var (
	MQTT = Style{Separator: "/", One: "+", Rest: "#", RestMayBeEmpty: true, Hidden: "$", EmptyLevels: true}
	NATS = Style{Separator: ".", One: "*", Rest: ">"}
)

// MaxBytes is the maximum size of a topic, filter or template (MQTT 5.0 §1.5.4).
const MaxBytes = 65535

// MaxLevels is the maximum number of levels in a topic, filter or template.
const MaxLevels = 128

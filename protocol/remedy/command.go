package remedy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// Line returns a gdn command with these arguments, to copy into a shell.
func Line(args ...string) string {
	words := []string{"gdn"}
	for _, arg := range args {
		words = append(words, Quote(arg))
	}
	return strings.Join(words, " ")
}

// ApplyCommand returns the command that publishes the saved edits of one zone.
func ApplyCommand(zone string) string { return Line("apply", "--safe", "--zone", zone) }

// ReviewCommand returns the command that asks a colleague to publish them.
func ReviewCommand(zone string) string { return Line("review", "request", zone) }

// NamedParts returns as many parts of a zone as one readable command can name. A discard of those does
// less than is needed, but never more.
func NamedParts(parts []string) []string { return parts[:min(len(parts), 20)] }

// DiscardCommand returns the command that drops the saved edits of some parts of a zone, or else all.
func DiscardCommand(zone string, parts ...string) string {
	return Line(slices.Concat([]string{"discard", zone}, NamedParts(parts))...)
}

// WithFlags adds global flags to a gdn command, and returns any other unchanged. Without the reader's
// --context, for example, it would act on another control plane.
func WithFlags(command string, flags []string) string {
	if arguments, isOurs := strings.CutPrefix(command, "gdn "); isOurs {
		return Line(flags...) + " " + arguments
	}
	return command
}

// Quote quotes a word for a POSIX shell. The result has no control characters, so that printing it
// does not alter it.
func Quote(word string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@%_-+=.,:/"
	switch {
	case word != "" && strings.Trim(word, plain) == "" && word[0] != '=': // zsh expands a leading =
		return word
	case safetext.Terminal(word) == word:
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for _, c := range []byte(word) {
		if c == ' ' || strings.IndexByte(plain, c) >= 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, `\%03o`, c)
		}
	}
	return "$'" + b.String() + "'"
}

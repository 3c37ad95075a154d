package zonediff

import "strings"

// Subject names the field or rule that e edits within its object, as in "body limit" or "rule 2". It
// is empty for a whole object and for a record.
func (e Edit) Subject() string {
	switch {
	case e.Object.Kind == Records, len(e.Path) == 0:
		return ""
	case e.Object.Kind == Ruleset:
		return "rule " + e.Path[0]
	}
	words := []string{strings.ReplaceAll(e.Path[0], "_", " ")}
	if e.Object.Kind == Pool && e.Path[0] == originsField {
		words[0] = "origin"
	}
	// The rest can be a user's key, such as a prefix or a variable, so it stays as it is.
	subject := strings.Join(append(words, e.Path[1:]...), " ")
	if e.Row == nil || e.Row.Holds != 0 {
		return subject
	}
	return strings.Replace(subject, strings.ReplaceAll(e.Row.Key, ".", " "), e.Row.PlanLabel(), 1)
}

package publishcmd

// shownCauses maps each cause that was printed to the first node that it was printed for.
type shownCauses map[string]string

// once returns cause, or a reference to an earlier node that had the same one.
func (s shownCauses) once(node, cause string) string {
	if first, ok := s[cause]; ok && cause != "" {
		return "same as " + first
	}
	s[cause] = node
	return cause
}

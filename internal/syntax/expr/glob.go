package expr

// globMatch reports whether all of s matches pattern. * matches any bytes, ? matches one byte and \
// escapes the next byte. A trailing \ is literal. It takes O(len(s)*len(pattern)) time and constant
// memory.
func globMatch(s, pattern string) bool {
	i, p := 0, 0
	star, mark := -1, 0 // backtracking positions for the last *
	for i < len(s) {
		if p < len(pattern) {
			switch c := pattern[p]; {
			case c == '*':
				star, mark = p, i
				p++
				continue
			case c == '?':
				i, p = i+1, p+1
				continue
			default:
				n := 1
				if c == '\\' && p+1 < len(pattern) {
					c, n = pattern[p+1], 2
				}
				if c == s[i] {
					i, p = i+1, p+n
					continue
				}
			}
		}
		if star < 0 {
			return false
		}
		mark++
		i, p = mark, star+1
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
}

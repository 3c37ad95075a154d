// Package plural formats counts for messages.
package plural

import "fmt"

// Count formats a quantity, as in "1 problem" or "2 problems".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

package model

import (
	"fmt"

	"github.com/zeebo/blake3"
)

// EarlierPlanHash returns the plan hash of earlier releases, which an apply still accepts. Its
// arguments are content hashes. live is empty if nothing is published.
func EarlierPlanHash(live, next string) string {
	return fmt.Sprintf("%x", blake3.Sum256([]byte(live+next)))
}

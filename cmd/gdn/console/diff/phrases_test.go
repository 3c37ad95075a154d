package diff

import (
	"fmt"
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/review"
	"github.com/guardyn-edge/guardyn/test/support/everyfield"
)

func TestOptionsHaveThePhrasesOfThePlan(t *testing.T) {
	for _, c := range everyfield.Cases() {
		objects, err := review.Objects(c.Before, c.After)
		if err != nil {
			t.Fatal(err)
		}
		phrases := slices.DeleteFunc(Objects(objects, 100), func(l Line) bool { return l.Kind != Changed })
		c.WantPhrases(t, "the console", fmt.Sprint(phrases))
	}
}

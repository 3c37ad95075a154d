package letters

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

// DescribeTrial tells the operator about the n dead letters that a trial of r has caused.
func DescribeTrial(r document.Route, n int) string {
	count := fmt.Sprintf("%d dead letters", n)
	if n == 1 {
		count = "1 dead letter"
	}
	if r.DeadLetter.File == "" {
		return fmt.Sprintf("route %s: the trial left %s to resend, on %s (publish each to its gdn-topic)", r.ID, count, r.DeadLetter.Topic)
	}
	return fmt.Sprintf("route %s: the trial left %s to resend, in %s (see gdn bridge resend)", r.ID, count, r.DeadLetter.File)
}

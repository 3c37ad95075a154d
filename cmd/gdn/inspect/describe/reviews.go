package describe

import (
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
)

// WaitingReview says who wants what in a request that is open, approved or rejected.
func WaitingReview(r client.Review) string {
	text, note := fmt.Sprintf("%s %s the request to %s", r.DecidedBy, r.State, r.Summary), r.Reason
	if r.State == client.ReviewOpen {
		text, note = fmt.Sprintf("%s asks to %s", r.RequestedBy, r.Summary), r.Message
	}
	if note != "" {
		text += fmt.Sprintf(" (%.200s)", note)
	}
	return text
}

// Unreviewable explains that some members have no second person.
func Unreviewable(members []string) string {
	return fmt.Sprintf("nobody can publish the edits of %.500s: a reviewer needs the right to publish, and a token counts as its issuer too",
		strings.Join(members, ", "))
}

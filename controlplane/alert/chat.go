package alert

import (
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// maxChatText limits the words of a chat message, in bytes.
const maxChatText = 1500

// inert replaces what would end a code span, or make a link or a mention inside one. Entities would not do,
// because Markdown does not decode them in code.
var inert = strings.NewReplacer("`", "'", "<", "‹", ">", "›")

// ChatText returns the message for a chat service, or "" if another event has the same news.
//
// Visitors, origins and tenants choose parts of the words, and each service has its own markup. Code spans
// are common to them, so each line is one. The path /[x](//example.net) then stays text.
func ChatText(d rollout.EventDocument) string {
	if d.Type == "rollout.confirmed" || d.Type == "rollout.committed" { // change.published names the author
		return ""
	}
	var lines []string
	for line := range strings.Lines(safetext.Shorten(d.Words(), maxChatText)) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, "`"+inert.Replace(safetext.Visible(line))+"`")
		}
	}
	return strings.TrimSpace(strings.Join(append(lines, d.URL), "\n"))
}

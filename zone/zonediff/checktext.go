package zonediff

import (
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// This file writes a declared check in the text form that zone.Settings.Set reads.

// CheckText returns "URL [STATUS] [TEXT]" or "NAME TYPE [ANSWER]". That form has no headers.
func CheckText(c zone.Check) string {
	// String would quote the text, and add the headers.
	subject := zone.Check{URL: c.URL, Status: c.Status, Name: c.Name, Type: c.Type, Answer: c.Answer}
	return strings.TrimSpace(subject.String() + " " + c.Contains)
}

package httpapi

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// HeaderIdempotencyKey makes a request that creates or publishes safe to repeat.
const HeaderIdempotencyKey = "Idempotency-Key"

// HeaderViewWorkspace holds the ID of the workspace that an operator reads as a viewer.
const HeaderViewWorkspace = "X-Guardyn-View-Workspace"

// HeaderKnownFields lists the fields that the client of a PUT knows. See package knownfields.
const HeaderKnownFields = "X-Guardyn-Known-Fields"

// UserAgent identifies this module's clients. The server refuses their PUT without HeaderKnownFields.
const UserAgent = "gdn"

// FormatETag formats a revision as a quoted decimal entity tag (RFC 9110 §8.8.3).
func FormatETag(revision int64) string { return `"` + strconv.FormatInt(revision, 10) + `"` }

func ParseETag(s string) (int64, bool) {
	if len(s) < 3 || s[0] != '"' || s[len(s)-1] != '"' {
		return 0, false
	}
	n, err := strconv.ParseInt(s[1:len(s)-1], 10, 64)
	return n, err == nil && n > 0 && FormatETag(n) == s
}

// HeaderRevision repeats the ETag, which a proxy may change or remove when it compresses a response.
const HeaderRevision = "X-Guardyn-Revision"

func responseRevision(h http.Header) int64 {
	revision, _ := ParseETag(h.Get(HeaderRevision))
	return revision
}

// Inert makes s safe for terminals and logs by escaping C0, DEL, C1 and Unicode direction and
// line-break controls.
func Inert(s string) string {
	act := func(r rune) bool {
		return r < 0x20 || 0x7f <= r && r <= 0x9f || r == 0xfffd ||
			0x200b <= r && r <= 0x200f || 0x2028 <= r && r <= 0x202e || 0x2066 <= r && r <= 0x2069 || r == 0xfeff
	}
	if strings.IndexFunc(s, act) < 0 {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if act(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// NothingHere is the error detail for routes that do not exist or are hidden from the caller.
// Clients compare against this text, so it must not change.
const NothingHere = "There is nothing at this path."

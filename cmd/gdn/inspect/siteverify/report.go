package siteverify

import (
	"cmp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/accesslog"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// Codes of differences.
const (
	Public     = "public"     // the node serves what the old server refuses or hides
	Status     = "status"     // another status
	Redirect   = "redirect"   // another destination, or a redirect on only one side
	Content    = "content"    // another body or media type
	Caching    = "caching"    // browsers may store the response for another time
	Header     = "header"     // a response header is lost, added or changed
	Unanswered = "unanswered" // the request could not be compared
)

// Codes lists the codes in order of importance.
var Codes = []string{Public, Status, Redirect, Content, Caching, Header, Unanswered}

// Report is the result of a verification.
type Report struct {
	Host string `json:"host"`
	Old  string `json:"old"`
	Node string `json:"node"`

	Lines int `json:"lines"` // that are not blank
	// Unreadable counts the lines in no known format. FirstUnreadable is the first, as FILE:LINE.
	Unreadable      int    `json:"unreadable"`
	FirstUnreadable string `json:"first_unreadable,omitempty"`
	// FirstNUL is the first of them that may be in an unsupported encoding.
	FirstNUL string `json:"-"`
	// These count the lines whose request was not sent.
	Repeated     int `json:"repeated"`
	OtherMethods int `json:"other_methods"` // also lines without a request
	OtherHosts   int `json:"other_hosts"`
	Skipped      int `json:"skipped"` // by Options.Skip or Options.Sample, or for a secret
	// Secret counts the distinct requests that were skipped because their URL seems to hold a secret.
	Secret int `json:"secret"`

	// Requests counts the distinct requests that were sent, and Matched those without a difference.
	Requests int `json:"requests"`
	Matched  int `json:"matched"`
	// Served counts the requests that the old server answered with something other than 404 or an error.
	Served int `json:"served"`
	// Unreached counts the requests that succeeded in the log, but that the old server refused now.
	Unreached int `json:"unreached"`
	// Admitted counts the requests that got 403 in the log, but that both servers served now.
	Admitted int `json:"admitted"`
	// Files counts the tested files of directories. Warnings lists that test's undecided cases.
	Files    int      `json:"files"`
	Warnings []string `json:"warnings,omitempty"`

	Differences []*Group `json:"differences"`
	// Expected holds the differences that follow from how nodes work, and those that Options.Ignore names.
	Expected []*Group `json:"expected"`
}

// Group holds the requests that differ for one reason.
type Group struct {
	Code     string `json:"code"`
	Message  string `json:"message"`
	Requests int    `json:"requests"`
	// Examples has the first request of each top-level directory, up to a limit.
	Examples []Example `json:"examples"`
}

// Example is one request of a group.
type Example struct {
	Request string `json:"request"`
	Old     string `json:"old,omitempty"`
	New     string `json:"guardyn,omitempty"`
	// Similar counts the group's other requests in the same top-level directory.
	Similar int `json:"similar"`

	directory string
}

// These bound a report. Beyond maxGroups, a code's further causes share one group.
const maxGroups, maxExamples = 200, 100

// A finding is one difference in the responses to one request.
type finding struct {
	code, message string
	old, now      string
	header        string // the header that differs, if any
	expected      bool
}

func (r *Report) add(e *accesslog.Entry, f finding) {
	groups := &r.Differences
	if f.expected {
		groups = &r.Expected
	}
	find := func() int {
		return slices.IndexFunc(*groups, func(g *Group) bool { return g.Code == f.code && g.Message == f.message })
	}
	if find() < 0 && len(*groups) >= maxGroups {
		f.message = "further causes"
	}
	if find() < 0 {
		*groups = append(*groups, &Group{Code: f.code, Message: f.message})
	}
	(*groups)[find()].add(e, f)
}

func (g *Group) add(e *accesslog.Entry, f finding) {
	g.Requests++
	directory := topDirectory(e.Target)
	if g.Code == Public { // each page that opens matters
		directory, _, _ = strings.Cut(e.Target, "?")
	}
	if i := slices.IndexFunc(g.Examples, func(x Example) bool { return x.directory == directory }); i >= 0 {
		g.Examples[i].Similar++
	} else if len(g.Examples) < maxExamples {
		g.Examples = append(g.Examples, Example{Request: showRequest(e), Old: f.old, New: f.now, directory: directory})
	}
}

// showRequest names the client of a request that was blocked, because that may have been the reason.
func showRequest(e *accesslog.Entry) string {
	text := e.Method + " " + showURL(e.Target)
	if isBlock(e.Status) && e.UserAgent != "" {
		text += " as " + safetext.Shorten(printable(e.UserAgent), shownAgentBytes)
	}
	return text
}

const shownAgentBytes = 60

// topDirectory returns /a for /a/b, and the whole path for a file at the top.
func topDirectory(target string) string {
	if i := strings.IndexAny(target[1:], "/?"); i >= 0 {
		return target[:i+1]
	}
	return target
}

// sort puts the most important groups first. It also removes the order in which responses arrived.
func (r *Report) sort() {
	for _, groups := range [...][]*Group{r.Differences, r.Expected} {
		slices.SortFunc(groups, func(a, b *Group) int {
			return cmp.Or(slices.Index(Codes, a.Code)-slices.Index(Codes, b.Code), b.Requests-a.Requests, cmp.Compare(a.Message, b.Message))
		})
		for _, g := range groups {
			slices.SortFunc(g.Examples, func(a, b Example) int { return cmp.Or(b.Similar-a.Similar, cmp.Compare(a.directory, b.directory)) })
		}
	}
}

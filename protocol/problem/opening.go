package problem

import (
	"cmp"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// Opening is a URL that a backend refused, and that one node has served to strangers since a change.
// Only the control plane knows whether that had consent, so it decides whether this is a Problem.
type Opening struct {
	Host   string    `json:"host" doc:"The host of the URL."`
	Path   string    `json:"path" doc:"Its path, with * for each segment that may be private."`
	Status int       `json:"status" doc:"The status with which it was refused."`
	Since  time.Time `json:"since" doc:"When the node found it open."`
	Swap   Swap      `json:"swap" doc:"The changes since it was last refused."`
}

// Problem returns the problem of an opening without consent.
func (o Opening) Problem() Problem {
	return Problem{
		Object: Object{Kind: Check, Name: o.Host + o.Path}, Code: URLOpened, Host: o.Host, Since: o.Since,
		Cause: fmt.Sprintf("strangers got %d until a change, and it is now served to anyone", o.Status),
	}
}

func (o Opening) compare(p Opening) int {
	return cmp.Or(cmp.Compare(o.Host, p.Host), cmp.Compare(o.Path, p.Path))
}

// clean is like Problem.clean.
func (o *Opening) clean() {
	o.Host = safetext.Clip(safetext.Blank(o.Host), MaxText)
	o.Path = safetext.Clip(safetext.Blank(o.Path), MaxText)
	o.Since = o.Since.UTC().Truncate(time.Second)
}

package evidence

import "time"

// MaxListEntries limits the entries that a node reports of a zone's list.
const MaxListEntries = 500

// ListRequest asks a node for the list of a zone, with the results of running it on the live version.
type ListRequest struct {
	Zone string `json:"zone" doc:"The name of the zone."`
	Host string `json:"host,omitempty" doc:"If set, only the entries of this host or DNS name."`
	URL  string `json:"url,omitempty" doc:"If set, the node runs only this URL of the zone, with the scripts and styles that it names."`
}

// ListSource is the reason why an entry is on a zone's list.
type ListSource string

// The sources of entries, in the order in which nodes report them.
const (
	SourceDeclared  ListSource = "declared"
	SourceFrontPage ListSource = "front_page"
	SourceRequested ListSource = "requested" // ListRequest.URL
	SourceAuth      ListSource = "auth"      // a password or service, which must refuse a stranger
	SourceAsset     ListSource = "asset"     // a script or style that a page names
	SourceLearned   ListSource = "learned"
)

// ListResult is the result of running an entry.
type ListResult string

// The results of entries.
const (
	ListPassed ListResult = "passed"
	ListFailed ListResult = "failed"
	ListNotRun ListResult = "not_run"
)

// ListEntry is something in a zone that must keep working, or stay closed.
type ListEntry struct {
	Source ListSource `json:"source" doc:"declared, front_page, requested, auth, asset or learned."`
	Name   string     `json:"name,omitempty" doc:"The name of a declared check, or of the one origin that got a requested URL."`
	Host   string     `json:"host" doc:"The host or DNS name."`
	// Subject is for people. Check is for zone.Settings.Set.
	Subject string `json:"subject" doc:"The method and URL, the DNS name and type, or the protected prefix or rule. A * stands for a part that nodes do not store."`
	Check   string `json:"check,omitempty" doc:"The entry in the form of a declared check, unless it cannot be one."`
	Closed  bool   `json:"closed,omitzero" doc:"Whether anonymous clients are expected to be refused."`
	Page    string `json:"page,omitempty" doc:"For an asset, the URL of the page that names it."`

	Result   ListResult `json:"result" doc:"passed, failed or not_run."`
	Detail   string     `json:"detail,omitempty" doc:"Why the entry failed, or was not run. For authentication that passed, what a stranger gets."`
	LastSeen time.Time  `json:"last_seen,omitzero" doc:"For a learned entry, the hour in which a client last used it."`
}

// ImpactOfList returns a node's report of the list of a zone.
func ImpactOfList(zone string, entries []ListEntry) *Impact {
	return &Impact{Nodes: 1, Zones: []ZoneCoverage{{Zone: zone, Details: &CoverageDetails{List: entries}}}}
}

// ListIn returns the entries in the result of ImpactOfList.
func ListIn(i *Impact) []ListEntry {
	if len(i.Zones) == 0 {
		return nil
	}
	return i.Zones[0].details().List
}

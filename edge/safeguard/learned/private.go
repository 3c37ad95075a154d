package learned

import (
	"net/http"
	"path"
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
)

// This file applies the rules of package privacy to entries.

// Bare describes the reads of an entry's path that had no query. The list stores no query, so this
// is the only URL that an entry can supply. If clients only use /set?level=N, nodes must not make up /set.
type Bare struct {
	Clients int  `json:"clients,omitzero"`  // up to privacy.PublicClients
	NoStore bool `json:"no_store,omitzero"` // of the last response
}

// IsNoStore reports whether a response has Cache-Control: no-store.
func IsNoStore(h http.Header) bool {
	return strings.Contains(strings.ToLower(strings.Join(h["Cache-Control"], ",")), "no-store")
}

// Public reports whether several clients have read the path of e, or were refused there.
func (e *Entry) Public() bool {
	return (e.Reads() || e.Outcome() == Closed) && !e.Pattern && e.Clients >= privacy.PublicClients
}

// Repeatable reports whether e allows nodes to request its path, without credentials. That includes
// a closed path whose clients write to it, because nodes send only a GET.
func (e *Entry) Repeatable() bool {
	url := privacy.URL{Path: e.Path, Source: privacy.Visited, Clients: e.Bare.Clients, NoStore: e.Bare.NoStore}
	if e.Outcome() == Closed {
		url.Source, url.Clients = privacy.Refused, e.Clients
	}
	return e.Public() && privacy.MayRepeat(url)
}

var fileType = regexp.MustCompile(`^\.[a-z]{1,5}[0-9]?$`)

// FileType returns the extension of a path, or "" if that may be a part of something private.
func FileType(file string) string {
	if strings.Contains(file, "@") || strings.Contains(file, "%40") {
		return ""
	}
	return fileType.FindString(path.Ext(file))
}

// Generalize replaces the path of e by a pattern for one of its directories, such as /dav/*.ics for
// /dav/ann/1.ics. It reports whether e is still worth keeping.
func (e *Entry) Generalize(directory string) bool {
	e.Path, e.Pattern = directory+"*"+FileType(e.Path), true
	e.Clients, e.Bare = 0, Bare{}
	// A pattern cannot be requested, and one redirect or refusal says nothing about its other pages.
	isRedirect := e.Status/100 == 3 && e.Status != http.StatusNotModified
	isWrite := !e.Reads() && e.Method != http.MethodOptions
	return e.Outcome() == Worked && (!isRedirect || isWrite)
}

// upgrade cleans an entry of format 0, which allowed short secrets and the paths of two clients. It
// reports whether e is still worth keeping.
func (e *Entry) upgrade() bool {
	if e.Type != 0 {
		return true
	}
	if !e.Pattern && privacy.MayStore(e.Path, e.Clients) {
		if !e.HadQuery {
			e.Bare = Bare{Clients: e.Clients, NoStore: IsNoStore(e.Response.Header())}
		}
		return true
	}
	// The clients of its directories are unknown. Reports show the first one for any request.
	first, _, isDirectory := strings.Cut(e.Path[1:], "/")
	if !isDirectory || privacy.HasSecret(first, "") {
		return e.Generalize("/")
	}
	return e.Generalize("/" + first + "/")
}

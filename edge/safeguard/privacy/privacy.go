// Package privacy decides which of the URLs that visitors use may be requested again or stored.
//
// GET is meant to be safe (RFC 9110 §9.2.1), but webhooks and mailed links act on it. Three signs
// give most of them away. /hook/7f3a9c0e has a secret, /invitation/ann has too few clients, and
// /gate/open responds with no-store. A URL without any of these signs looks like an ordinary page.
package privacy

// PublicClients is the number of clients from which a URL is not personal. A personal link is often
// opened by two: its recipient and a mail scanner.
const PublicClients = 3

// Source says where a URL comes from.
type Source int

// The sources of URLs. A URL that the user names, as in a declared check, needs no permission.
const (
	Visited  Source = iota // clients have requested it from a node
	Refused                // they got 401 or 403 for it
	Logged                 // it is in an access log that the user has supplied
	Redirect               // a request that may be repeated is redirected to it
	Asset                  // a public page names it as a script or style
)

// URL holds the facts that decide whether a URL is private. Path and Query are percent-encoded.
type URL struct {
	Path, Query string
	Source      Source
	// Clients counts the clients that have requested it. Only Visited and Refused need that.
	Clients int
	// NoStore means that its successful response had Cache-Control: no-store.
	NoStore bool
	// Script means that it names a script of a PHP application other than /index.php, such as /cron.php.
	Script bool
}

// MayRepeat reports whether Guardyn may send a GET or HEAD for u automatically.
func MayRepeat(u URL) bool {
	switch {
	case u.Path == "/" && u.Query == "":
		return true
	case u.Source == Asset:
		// Every reader of the page requests it, so a generated word in it is a version.
		return !namesCredential(u.Query)
	case u.Script, HasSecret(u.Path, u.Query):
		return false
	case u.Source == Refused:
		// A refused request has no effect, whatever the URL does for those who are admitted.
		return u.Clients >= PublicClients
	case u.NoStore:
		return false
	case u.Source == Visited:
		return u.Clients >= PublicClients
	}
	return true
}

// MayStore reports whether a path that this many clients have used may be written to disk.
func MayStore(path string, clients int) bool {
	return MayRepeat(URL{Path: path, Source: Visited, Clients: clients})
}

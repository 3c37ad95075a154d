package phproot

import (
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
)

// maxPlaceholder is the size in bytes above which a page is not read. Placeholders have a few lines.
const maxPlaceholder = 1024

// errorTitle matches a title such as CodeIgniter's "403 Forbidden".
var errorTitle = regexp.MustCompile(`^\s*40[134]\b`)

// IsPlaceholder reports whether an index page is blank, or imitates an error page. Many applications
// put such a page into each directory, only to prevent listings.
func IsPlaceholder(f staticfiles.File) bool {
	if f.Size > maxPlaceholder {
		return false
	}
	page, err := html.Parse(staticfiles.Reader(f))
	if err != nil { // the application then keeps the path
		return true
	}
	for n := range page.Descendants() {
		isTitle := n.Type == html.TextNode && n.Parent.DataAtom == atom.Title
		switch {
		case isTitle && errorTitle.MatchString(n.Data):
			return true
		case !isTitle && isContent(n):
			return false
		}
	}
	return true
}

// isContent reports whether n shows something, runs a script or leads to another page.
func isContent(n *html.Node) bool {
	if n.Type != html.TextNode {
		return slices.ContainsFunc(n.Attr, loadsURL)
	}
	text := strings.TrimPrefix(n.Data, "\ufeff") // the parser takes a byte order mark for text
	return n.Parent.DataAtom != atom.Style && strings.TrimSpace(text) != ""
}

func loadsURL(a html.Attribute) bool {
	return a.Key == "src" || (a.Key == "http-equiv" && strings.EqualFold(a.Val, "refresh"))
}

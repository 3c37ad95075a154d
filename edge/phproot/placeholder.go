package phproot

import (
	"slices"

	"golang.org/x/net/html"

	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
)

// maxPlaceholder is the size in bytes of the largest placeholder. Typical ones have a few lines.
const maxPlaceholder = 512

// IsPlaceholder reports whether an index page is tiny, and has no element with a src attribute. Many
// applications put such a page into each directory, only to prevent listings. Its text can be anything.
func IsPlaceholder(f staticfiles.File) bool {
	if f.Size > maxPlaceholder {
		return false
	}
	isSource := func(a html.Attribute) bool { return a.Key == "src" }
	tokens := html.NewTokenizer(staticfiles.Reader(f))
	for tokens.Next() != html.ErrorToken {
		if slices.ContainsFunc(tokens.Token().Attr, isSource) {
			return false
		}
	}
	return true
}

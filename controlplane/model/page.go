package model

import "strconv"

// VersionKey returns the History page key for r.
func VersionKey(r SnapshotRow) string { return strconv.FormatUint(r.Version, 10) }

// Page selects up to Limit rows (1 to 1,000) of a listing, starting after the row whose key is
// After. An empty After starts at the beginning.
type Page struct {
	After string
	Limit int
}

// Listing is one page of results. Next is the Page.After value for the next page, or empty on the
// last page.
type Listing[T any] struct {
	Items []T
	Next  string
}

// CheckPage applies the default limit to p and validates it.
func CheckPage(p Page) (Page, error) {
	if p.Limit == 0 {
		p.Limit = DefaultPage
	}
	if p.Limit < 0 || p.Limit > MaxPage {
		return p, Malformed("", "limit", "limit_invalid", "page limit must be between 1 and %d", MaxPage)
	}
	return p, nil
}

// NewListing builds a page from rows. A full page always sets Next, so the last page may be empty.
func NewListing[T any](rows []T, p Page, key func(T) string) Listing[T] {
	l := Listing[T]{Items: rows}
	if len(rows) == p.Limit {
		l.Next = key(rows[len(rows)-1])
	}
	return l
}

package origingrant

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
)

// Add returns grants with g, which reserves a range or a directory. It reopens the closed directories
// for which g becomes the closest grant, and replaces the inherited grants that g covers.
func Add(grants []Grant, g Grant) []Grant {
	// A script that runs again must not reopen a directory that was closed in between.
	if slices.ContainsFunc(grants, func(old Grant) bool { return old.gives(g.Subject(), g.Workspace) && !old.inherited() }) {
		return grants
	}
	next := append(slices.Clone(grants), g)
	if g.Directory == "" {
		return next
	}
	narrower := Directories{}
	for dir, holders := range NewDirectories(next) {
		if filename.Within(parentOf(dir), g.Directory) && !slices.Contains(holders, nobody) {
			narrower[dir] = holders
		}
	}
	return slices.DeleteFunc(next, func(old Grant) bool {
		reopened := old.Terms.Revoked && narrower.Holders(old.Directory) == nil
		return filename.Within(old.Directory, g.Directory) && (reopened || old.inherited())
	})
}

// Revoke returns grants without those of a subject to a workspace, and whether there were any. The
// result lets nobody serve a directory that they could not serve before.
func Revoke(grants []Grant, subject, workspace string) (next []Grant, found bool) {
	reserved := NewDirectories(grants)
	isLast := len(reserved[subject]) == 1
	// Without its last grant, a directory would fall to the holders of the one above it, or to any link.
	above := reserved.Holders(parentOf(subject))
	nobodyGains := slices.Equal(above, []string{workspace}) || slices.Equal(above, []string{nobody})
	closes := isLast && !nobodyGains

	for _, g := range grants {
		if !g.gives(subject, workspace) {
			next = append(next, g)
			continue
		}
		found = true
		if closes || g.inherited() {
			g.Terms.Revoked = true
			next = append(next, g)
		}
	}
	return next, found
}

func (g Grant) gives(subject, workspace string) bool {
	return g.Workspace == workspace && g.Subject() == subject && !g.Terms.Revoked
}

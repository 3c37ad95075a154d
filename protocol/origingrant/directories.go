package origingrant

import (
	"errors"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxDirectoryBytes limits the paths of all granted directories, so that they fit in the record of
// managed state beside MaxGrants workspaces.
const maxDirectoryBytes = 16 << 10

// ErrPathsTooLong means that the granted directories exceed maxDirectoryBytes.
var ErrPathsTooLong = errors.New("the paths of the granted directories exceed 16 KiB; use shorter paths, or remove unused grants and grant a directory above them")

// IsDirectory reports whether the subject of a grant is written as a directory, and not as a range.
func IsDirectory(subject string) bool { return strings.HasPrefix(subject, "/") }

// Subject returns the range or the directory of g.
func (g Grant) Subject() string {
	if g.Directory != "" {
		return g.Directory
	}
	return g.Range.String()
}

// Directories holds the workspaces of each granted directory. It may be nil.
type Directories map[string][]string

// nobody holds a closed directory. It is no workspace's ID, so nodes of every release deny them all.
const nobody = "-"

// NewDirectories returns the directories that grants reserve or close.
func NewDirectories(grants []Grant) Directories {
	d := Directories{}
	for _, g := range grants {
		if g.Directory == "" || g.inherited() {
			continue
		}
		holder := g.Workspace
		if g.Terms.Revoked {
			holder = nobody
		}
		d[g.Directory] = append(d[g.Directory], holder)
	}
	return d
}

func parentOf(dir string) string { return dir[:max(0, strings.LastIndexByte(dir, '/'))] }

// Holders returns the workspaces of the closest granted directory that contains dir, or nil.
func (d Directories) Holders(dir string) []string {
	for ; dir != ""; dir = parentOf(dir) {
		if holders := d[dir]; holders != nil {
			return holders
		}
	}
	return nil
}

// Denies reports whether serving dir would expose a directory that is granted, but not to workspace.
func (d Directories) Denies(dir, workspace string) bool {
	if len(d) == 0 {
		return false
	}
	if holders := d.Holders(dir); holders != nil && !slices.Contains(holders, workspace) {
		return true
	}
	for granted, holders := range d {
		if filename.Within(granted, dir) && !slices.Contains(holders, workspace) {
			return true
		}
	}
	return false
}

// A Use is a directory as a zone's configuration names it.
type Use struct {
	Zone      zone.ID
	Directory string
}

// DirectoryRule decides who may serve a directory or use a socket, on control planes and nodes alike.
type DirectoryRule struct {
	Reserved Directories
	// Inherited holds true for each inherited grant, and false for a revoked one.
	Inherited map[Use]bool
	// NeedsGrant is set if there are several workspaces.
	NeedsGrant bool
}

// NewDirectoryRule returns the rule that follows from grants.
func NewDirectoryRule(grants []Grant, needsGrant bool) DirectoryRule {
	r := DirectoryRule{Reserved: NewDirectories(grants), Inherited: map[Use]bool{}, NeedsGrant: needsGrant}
	for _, g := range grants {
		if g.inherited() {
			r.Inherited[Use{g.Terms.Zone, g.Directory}] = !g.Terms.Revoked
		}
	}
	return r
}

// Allows reports whether a zone of workspace may serve dir.
func (r DirectoryRule) Allows(id zone.ID, workspace, dir string) bool {
	if r.Reserved.Denies(dir, workspace) {
		return false
	}
	if r.Reserved.Holders(dir) != nil {
		return true
	}
	if valid, inherited := r.Inherited[Use{id, dir}]; inherited {
		return valid
	}
	return !r.NeedsGrant
}

// allowsLink reports whether a directory that r allows may lead to resolved. Only nodes see links.
func (r DirectoryRule) allowsLink(workspace, dir, resolved string) bool {
	if dir == resolved {
		return true
	}
	// An inherited grant cannot name its link's target, which changes with each deployment.
	leavesGrants := r.Reserved.Holders(dir) != nil && r.Reserved.Holders(resolved) == nil
	return !leavesGrants && !r.Reserved.Denies(resolved, workspace)
}

// The errors of CheckDirectory. They follow the directory's path in a message.
var (
	ErrDirectoryDenied    = errors.New("is not granted to the workspace, or contains or links to a directory that is not")
	ErrDirectoryUndecided = errors.New("is refused until the node knows whether the workspace may use it")
)

// CheckDirectory returns an error unless a zone may serve dir, whose links lead to resolved.
func CheckDirectory(g *Gate, id zone.ID, dir, resolved string) error {
	s := g.state.Load()
	if s.unknown {
		return ErrDirectoryUndecided
	}
	workspace := g.owners.Of(id).Workspace()

	g.inheritedMu.RLock()
	defer g.inheritedMu.RUnlock()
	rule := DirectoryRule{Reserved: s.directories, Inherited: g.inherited, NeedsGrant: g.needsGrant.Load()}
	switch {
	case rule.Allows(id, workspace, dir) && rule.allowsLink(workspace, dir, resolved):
		return nil
	case workspace == "":
		return ErrDirectoryUndecided
	}
	return ErrDirectoryDenied
}

// SetNeedsGrant sets whether g denies the directories and sockets that have no grant.
func SetNeedsGrant(g *Gate, needed bool) {
	if g.needsGrant.Swap(needed) == needed {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for id := range g.conns {
		g.closeDenied(id)
	}
}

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
var ErrPathsTooLong = errors.New("the paths of the granted directories exceed 16 KiB; use shorter paths, or remove unused grants")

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

// NewDirectories returns the grants of directories.
func NewDirectories(grants []Grant) Directories {
	d := Directories{}
	for _, g := range grants {
		if g.Directory != "" {
			d[g.Directory] = append(d[g.Directory], g.Workspace)
		}
	}
	return d
}

// Holders returns the workspaces of the closest granted directory that contains dir, or nil.
func (d Directories) Holders(dir string) []string {
	for ; dir != ""; dir = dir[:max(0, strings.LastIndexByte(dir, '/'))] {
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

// deniesLink reports whether a link leads where workspace may not go. The control plane cannot see
// links, so one in a granted directory must not reach a directory without a grant.
func (d Directories) deniesLink(dir, resolved, workspace string) bool {
	if dir == resolved {
		return false
	}
	leavesGrants := d.Holders(dir) != nil && d.Holders(resolved) == nil
	return leavesGrants || d.Denies(resolved, workspace)
}

// EncodeAll returns the value of the managed record that holds the grants.
func EncodeAll(grants []Grant) (map[string]string, error) {
	if len(grants) > MaxGrants {
		return nil, ErrLimit
	}
	value, size := NewTable(grants).Encode(), 0
	for dir, holders := range NewDirectories(grants) {
		value[dir] = strings.Join(holders, " ")
		size += len(dir)
	}
	if size > maxDirectoryBytes {
		return nil, ErrPathsTooLong
	}
	return value, nil
}

// DecodeDirectories returns the directories in a result of EncodeAll.
func DecodeDirectories(value map[string]string) Directories {
	d := Directories{}
	for key, holders := range value {
		if IsDirectory(key) {
			d[key] = strings.Split(holders, " ")
		}
	}
	return d
}

// The errors of CheckDirectory. They follow the directory's path in a message.
var (
	ErrDirectoryDenied    = errors.New("is not granted to the workspace, or contains another workspace's directory")
	ErrDirectoryUndecided = errors.New("is refused until the node knows whether the workspace may use it")
)

// CheckDirectory returns an error unless a zone may serve dir, whose links lead to resolved.
func CheckDirectory(g *Gate, id zone.ID, dir, resolved string) error {
	s := g.state.Load()
	if s.unknown {
		return ErrDirectoryUndecided
	}
	if len(s.directories) == 0 {
		return nil
	}
	workspace := g.owners.Of(id).Workspace()
	switch {
	case !s.directories.Denies(dir, workspace) && !s.directories.deniesLink(dir, resolved, workspace):
		return nil
	case workspace == "":
		return ErrDirectoryUndecided
	}
	return ErrDirectoryDenied
}

// Load replaces all grants of g with those in the value of a managed record.
func Load(g *Gate, value map[string]string) {
	g.set(&gateState{table: Decode(value), directories: DecodeDirectories(value)})
}

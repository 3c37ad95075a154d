package compare

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/traffic"
)

// excuseRetiredFiles drops the differences for files that a new release has replaced. A file is
// retired only if the old backend's pages referred to it, and the new backend's do not.
func (p *plan) excuseRetiredFiles() {
	// A retired script can be all that refers to another file.
	for found := true; found; {
		found = false
		for _, c := range p.cases {
			if c.isMissingFile() && p.lostAllReferences(c) {
				c.harm, c.judged, c.gap, found = nil, false, gapRetired, true
			}
		}
	}
}

// isMissingFile reports whether the new backend returns something else in place of a file.
func (c *urlCase) isMissingFile() bool {
	replaced := c.harm != nil && (c.harm.kind == harmStatus || c.harm.kind == harmContent)
	return replaced && c.group.backend && !c.group.target && path.Ext(c.request.Path) != "" && c.old[0].shape.Type != "text/html"
}

func (p *plan) lostAllReferences(file *urlCase) (lost bool) {
	// A version may be in the folder's name, so prefer the whole path. Relative links lack it.
	reference := []byte(file.request.Path)
	refers := func(f *fetched) bool { return bytes.Contains(f.Body, reference) }
	if !slices.ContainsFunc(p.cases, func(c *urlCase) bool { return c != file && slices.ContainsFunc(c.old, refers) }) {
		reference = []byte(path.Base(file.request.Path))
	}
	for _, c := range p.cases {
		if c == file || len(c.now) == 0 {
			continue
		}
		served := c.now[0].Status/100 == 2
		if served && slices.ContainsFunc(c.now, refers) {
			return false
		}
		replaced := served || c.gap == gapRetired
		if replaced && slices.ContainsFunc(c.old, refers) {
			lost = true
		}
	}
	return lost
}

// folderOf returns the second segment of a file's path, or "". An application's own files and its
// uploads often share the first, but are copied to a new server separately.
func folderOf(file string) string {
	segments := strings.Split(file, "/")
	if len(segments) < 4 || path.Ext(file) == "" {
		return ""
	}
	return traffic.PathGroup("/" + segments[2])
}

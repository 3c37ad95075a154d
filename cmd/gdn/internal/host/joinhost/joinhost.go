// Package joinhost stores the settings of a node that joins with a token, and starts the packaged
// service.
package joinhost

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/standalone"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodejoin"
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

const (
	maxEnvFile = 1 << 20
	// probeSize exceeds the size of a node's settings.
	probeSize = 64 << 10
)

// Home is where a node stores its settings and its state.
type Home struct {
	EnvFile, StateDir string
	// Service means that systemd runs the node, and creates StateDir.
	Service bool
}

// InDirectory returns the Home of a node that runs in the foreground.
func InDirectory(dir string) (Home, error) {
	dir, err := filepath.Abs(dir)
	return Home{EnvFile: filepath.Join(dir, "edge.env"), StateDir: dir}, err
}

// Read returns the stored variables, of which there may be none. Their names must be in known.
func (h Home) Read(known []string) (map[string]string, error) {
	values, err := standalone.ReadEnvFile(h.EnvFile, known)
	if errors.Is(err, fs.ErrNotExist) {
		return map[string]string{}, nil
	}
	return values, err
}

// JoinedWith reports whether Save has stored the settings for this token.
func (h Home) JoinedWith(t nodejoin.Token) bool {
	text, err := textfile.ReadFile(h.EnvFile, maxEnvFile)
	return err == nil && bytes.Contains(text, []byte(t.Fingerprint()))
}

// CheckWritable returns the error that Save would return now, or that another node uses the directory.
func (h Home) CheckWritable() error {
	if !h.Service {
		dir, err := durable.Open(h.StateDir)
		if err != nil {
			return err
		}
		defer dir.Close()
	}
	probe := h.EnvFile + ".new"
	if err := durable.WriteFile(probe, make([]byte, probeSize), 0o600); err != nil {
		return err
	}
	return os.Remove(probe)
}

// Save replaces the stored variables.
func (h Home) Save(t nodejoin.Token, values map[string]string) error {
	text := fmt.Appendf(nil, "# Settings of a Guardyn node; see gdn edge --help. This file contains secrets.\n"+
		"# Keep this line, by which gdn join recognises its token: %s\n", t.Fingerprint())
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name] != "" {
			text = fmt.Appendln(text, standalone.Assignment(name, values[name]))
		}
	}
	return durable.WriteFile(h.EnvFile, text, 0o600)
}

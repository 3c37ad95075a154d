package origingrant

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// Keys in the values of managed records.
const (
	fieldDirectory = "directory"
	fieldRevoked   = "revoked"
	// fieldRevocations makes a node wait for its records after losing them, even if nothing is reserved.
	fieldRevocations = "revocations"
)

// EncodeAll returns the value of the managed record that holds all grants but the inherited ones.
func EncodeAll(grants []Grant) (map[string]string, error) {
	reserving := slices.DeleteFunc(slices.Clone(grants), Grant.inherited)
	if len(reserving) > MaxGrants {
		return nil, ErrLimit
	}
	value, size := NewTable(reserving).Encode(), 0
	for dir, holders := range NewDirectories(reserving) {
		value[dir] = strings.Join(holders, " ")
		size += len(dir)
	}
	if size > maxDirectoryBytes {
		return nil, ErrPathsTooLong
	}
	if slices.ContainsFunc(grants, func(g Grant) bool { return g.Terms.Revoked }) {
		value[fieldRevocations] = "true"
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

// Load replaces the grants of g with those in a result of EncodeAll.
func Load(g *Gate, value map[string]string) {
	g.set(&gateState{table: Decode(value), directories: DecodeDirectories(value), revocations: value[fieldRevocations] != ""})
}

// EncodeInherited returns the name and value of an inherited grant's managed record. Each has its own,
// so that no number of existing sites can exceed a record's size.
func EncodeInherited(g Grant) (name string, value map[string]string) {
	sum := sha256.Sum256([]byte(g.Directory)) // a path can be longer than a name
	return hex.EncodeToString(sum[:]), map[string]string{fieldDirectory: g.Directory, fieldRevoked: strconv.FormatBool(g.Terms.Revoked)}
}

// LoadInherited adds a result of EncodeInherited to g.
func LoadInherited(g *Gate, id zone.ID, value map[string]string) {
	g.inheritedMu.Lock()
	g.inherited[Use{id, value[fieldDirectory]}] = value[fieldRevoked] == "false"
	g.inheritedMu.Unlock()

	g.mu.Lock()
	defer g.mu.Unlock()
	g.closeDenied(id)
}

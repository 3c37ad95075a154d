package standalone

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// flagsFile is where release 4857706 recorded the names of its flags, without their values.
const flagsFile = "flags"

// UnsavedFlags returns the flags that an earlier release used in dir and whose values are still
// unknown. It forgets those for which known is true. The result is valid even with an error.
func UnsavedFlags(dir string, known func(flag string) bool) ([]string, error) {
	path := filepath.Join(dir, flagsFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	unsaved := slices.DeleteFunc(strings.Fields(string(text)), known)
	if len(unsaved) == 0 {
		return nil, os.Remove(path)
	}
	return unsaved, durable.WriteFile(path, []byte(strings.Join(unsaved, "\n")+"\n"), 0o600)
}

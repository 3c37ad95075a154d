package filesample

import (
	"fmt"
	"strings"
)

// namesShown is the number of files that a warning names.
const namesShown = 5

// DoubtfulScripts describes Doubtful files for Warning.
const DoubtfulScripts = "scripts in the served directory were not tested, because the old server might run them"

// Warning returns the warning about some files that may be private, with the fix.
func Warning(finding string, paths []string) string {
	names := strings.Join(paths[:min(len(paths), namesShown)], ", ")
	if more := len(paths) - namesShown; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return finding + ": " + names + "; remove or protect any that are private"
}

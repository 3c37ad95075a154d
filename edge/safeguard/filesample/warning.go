package filesample

import (
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// namesShown is the number of files that a warning names.
const namesShown = 5

// DoubtfulScripts describes Doubtful files for Warning.
const DoubtfulScripts = "scripts in the served directory were not tested, because the old server might run them"

// Warning returns the warning about some files that may be private, with the fix.
func Warning(finding string, paths []string) string {
	names := plural.FirstNames(paths, namesShown)
	return finding + ": " + names + "; remove or protect any that are private"
}

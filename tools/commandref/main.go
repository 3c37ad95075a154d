// Command commandref prints the gdn command reference for make docs. Given a directory, it writes
// the man pages and shell completions for make dist instead.
package main

import (
	"fmt"
	"os"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
)

func main() {
	var err error
	if len(os.Args) > 1 {
		err = cli.WriteManual(os.Args[1])
	} else {
		err = cli.WriteReference(os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

// Command commandref prints the gdn command reference. It is run by make docs.
package main

import (
	"fmt"
	"os"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/cli"
)

func main() {
	if err := cli.WriteReference(os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

// Command exprref prints the rule expression reference. It is run by make docs.
package main

import (
	"fmt"
	"os"

	"github.com/guardyn-edge/guardyn/internal/syntax/expr"
)

func main() {
	if err := expr.WriteReference(os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

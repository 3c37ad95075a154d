// Command problemref prints the reference of runtime problems and warnings for make docs.
package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

const introduction = `# Problems and warnings

Generated from the source by %[1]smake docs%[1]s. %[1]sgdn status%[1]s and the console show these
[problems](../operations/observability.md#runtime-problems) with their exact cause, and with a fix that the reader may use.
The codes appear in %[1]s--json%[1]s, the API and the [webhook](publishing.md#webhook). A %[1]sfailing%[1]s problem of a zone makes its health failing.
A %[1]snotice%[1]s needs no action, so only the API and the metrics have it.

The table gives the usual fix, and the permission that it needs.

| Code | Severity | Subject | Cause | Fix | Needs |
| --- | --- | --- | --- | --- | --- |
`

func main() { fmt.Print(reference()) }

func reference() string {
	var b strings.Builder
	fmt.Fprintf(&b, introduction, "`")
	target := remedy.Target{
		Zone: "ZONE", Workspace: "WORKSPACE", Host: "HOST", Name: "NAME", Pool: "POOL", Site: []string{"HOST"}, Backend: []string{"--origin", "URL"},
		Parts: []string{"PART"},
	}
	all := problem.Declarations()
	slices.SortFunc(all, func(a, b problem.Declaration) int { return strings.Compare(string(a.Code), string(b.Code)) })
	for _, d := range all {
		offer := d.Code.Offer(target, remedy.Rights{Edit: true, Publish: true, Operator: true})
		fix := strings.ToUpper(offer.Text[:1]) + offer.Text[1:]
		if offer.Commands != nil {
			fix += ": `" + offer.Commands[0] + "`"
		}
		fmt.Fprintf(&b, "| `%s` | %s | `%s` | %s | %s | %s |\n", d.Code, d.Severity, d.Subject, d.Cause, fix, offer.Needs)
	}
	return b.String()
}

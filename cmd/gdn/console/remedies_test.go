package console_test

import (
	"strings"
	"testing"

	declared "github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// Each link must open for the weakest role that is offered it.
func TestLinkOfEveryDeclaredFixOpens(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.letAdminsPublish("Northwind")
	target := remedy.Target{Zone: "example.com"}
	opened := map[remedy.Action]bool{}
	for _, reader := range []struct {
		role   string
		rights remedy.Rights
	}{
		{"viewer", remedy.Rights{}},
		{"editor", remedy.Rights{Edit: true}},
		{"admin", remedy.Rights{Edit: true, Publish: true}},
		{"operator", remedy.Rights{Edit: true, Publish: true, Operator: true}},
	} {
		v := p.signIn(reader.role)
		for _, d := range declared.Declarations() {
			for _, fix := range d.Fixes {
				offer := remedy.Choose([]remedy.Fix{{Action: fix.Action}}, target, reader.rights)
				if offer.Ask == "" && !opened[fix.Action] {
					opened[fix.Action] = true
					v.get(strings.TrimPrefix(offer.Link, remedy.ConsoleRoot)).want(200)
				}
			}
		}
	}
}

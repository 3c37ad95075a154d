package drill

import (
	"net/http"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// behindTunnel gives the site only readers, who all come through one address.
func behindTunnel(d *drill) {
	d.audiences = append(d.audiences, audience{"readers", 1, func(v *visit) { read(v.become("100.64.0.1", v.agent)) }})
}

// oneEditor gives the site many readers, and one person who saves something twice a minute.
func oneEditor(d *drill) {
	d.audiences = append(d.audiences, audience{"readers", 1, read}, audience{"editor", 1.0 / 30, func(v *visit) {
		v.become("100.64.0.2", v.agent).user = "editor"
		v.signedIn().load(http.MethodPost, wwwURL+"/checkout", "cart=1", typeHTML, heading("Order of editor"))
	}})
}

// loseProductsLater moves the site to an origin whose product pages start to fail after its trial.
func loseProductsLater(code int) step {
	return func(d *drill) {
		moveTo("default", shop.from(time.Now().Add(time.Minute), shop.except(" /products/", status(code))))(d)
	}
}

// unforeseen lists harmful changes that replay cannot judge, or whose failures come from too few
// clients for a rollback.
var unforeseen = []drillCase{
	{name: "one address: origin returns 404 except for /", quiet: true, before: behindTunnel, change: moveTo("default", shop.except(" /.", status(404)))},
	{
		// The trial sees too few failures to be sure, and a bake counts one address as one client.
		name: "one address: origin fails a quarter of pages", quiet: true, named: true,
		before: behindTunnel, change: moveTo("default", shop.except(" /.", shop.failing(0.25))),
	},
	{name: "one address: products fail later", quiet: true, before: behindTunnel, change: loseProductsLater(500), named: true},
	{name: "one address: products go missing later", quiet: true, before: behindTunnel, change: loseProductsLater(404), named: true},
	{name: "one editor: writes get 413", quiet: true, before: oneEditor, change: moveTo("default", shop.except("^POST ", status(413))), named: true},
}

// warningTime is how soon after the third failed visit the status must name a change.
const warningTime = time.Minute

// statusWarning returns the status's warning about requests that fail since a change, or "".
func (d *drill) statusWarning() string {
	status, err := d.API.ZoneStatus(d.ctx, rig.Zone)
	d.Must(status, err)
	for _, w := range status.Zones.Items[0].Warnings {
		isAboutBan := d.ban.state == published && outcome{change: d.ban.change, warning: w.Message}.offersUndo()
		if w.Code == "failing_after_change" && !isAboutBan {
			return w.Message
		}
	}
	return ""
}

// namedInTime reports whether the warning of o names its change, and came within warningTime of the third failure.
func (o outcome) namedInTime(failures []failure) bool {
	slices.SortFunc(failures, func(a, b failure) int { return a.began.Compare(b.began) })
	return o.offersUndo() && (len(failures) < 3 || o.warnedAt.Sub(failures[2].began) <= warningTime)
}

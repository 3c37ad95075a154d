package console

import (
	"bytes"
	"net/url"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
)

// saved confirms an edit.
const saved = "Saved. The change goes live when it is published."

// stateFilter returns the choices in a list's search field and stateFilters.
func (r *request) stateFilter() client.StateFilter {
	return client.StateFilter{Search: r.param("q"), State: r.param("state"), Health: r.param("health")}
}

// narrowed reports whether the page shows less than the start of a whole list.
func (r *request) narrowed() bool {
	return r.stateFilter() != client.StateFilter{} || r.param("workspace") != "" || r.param("after") != ""
}

func listZones(r *request) error {
	found, err := r.api.FindZones(r.ctx, r.stateFilter(), r.pageOptions())
	if err != nil {
		return err
	}
	reviews, err := r.waitingReviews()
	if err != nil {
		return err
	}
	return r.page("Zones", zonesPage(r, found, reviews))
}

func addZone(r *request) error {
	var z client.NewZone
	f := form.New("zone", "Create zone", form.Bind("name", "Domain", &z.Name).Require().Example("example.com"))
	if r.submit(f, func() error {
		created, err := r.api.CreateZone(r.ctx, z)
		if err == nil {
			z.Name = created.Name
		}
		rejectExisting(f, "name", err, "")
		rejectProblems(f, "name", err)
		return err
	}) {
		return r.redirect(zoneURL(z.Name, "/dns"), "Saved. Add records and publish them. The Overview tab then shows the name servers to set.")
	}
	return r.page("Create a zone", newZoneTabs(r), formCard(r, "Empty zone", "Start without records and add them yourself.", f))
}

func exportZone(r *request) error {
	var file bytes.Buffer
	if err := r.api.ExportZone(r.ctx, &file, r.zone); err != nil {
		return err
	}
	r.w.Header().Set("Content-Type", "text/dns")
	r.w.Header().Set("Content-Disposition", `attachment; filename="`+url.PathEscape(r.zone)+`.zone"`)
	_, _ = file.WriteTo(r.w) // the client has gone
	return nil
}

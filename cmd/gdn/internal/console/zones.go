package console

import (
	"bytes"
	"net/url"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/console/form"
	"github.com/guardyn-edge/guardyn/control"
)

// saved confirms an edit.
const saved = "Saved. The change goes live when it is published."

var zoneStates = []string{control.ZoneLive, control.ZonePending, control.ZoneHeld, control.ZoneRejected, control.ZoneRolledBack}

func listZones(r *request) error {
	found, err := r.api.SearchZones(r.ctx, r.param("q"), r.param("state"), r.pageOptions())
	if err != nil {
		return err
	}
	return r.page("Zones", zonesPage(r, found))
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
		return r.redirect(zoneURL(z.Name, "/dns"), saved)
	}
	return r.page("Create a zone", newZoneTabs(r), formCard(r, "Empty zone", "Start without records and add them yourself.", f))
}

func addSite(r *request) error {
	var in client.NewSite
	var site *client.Site
	f := form.New("site", "Add site",
		form.Bind("host", "Host name", &in.Host).Example("www.example.com"),
		form.Bind("zone", "Zone", &in.Zone).Example("automatic"),
		form.Bind("origins", "Origins", &in.Origins).Example("http://192.0.2.10:3000").Hint("The servers that run the site, one URL on each line."),
		form.Bind("no_tls", "Do not request a certificate", &in.NoTLS),
		form.Bind("replace", "Replace the host's existing addresses and origins", &in.Replace))
	if r.submit(f, func() (err error) {
		site, err = r.api.AddSite(r.ctx, in)
		rejectExisting(f, "host", err, "to overwrite that, select Replace below")
		rejectProblems(f, "host", err)
		return err
	}) {
		if len(site.Warnings) > 0 {
			return r.page("Site added", siteWarnings(site.Zone, site.Warnings))
		}
		return r.redirect(zoneURL(site.Zone, "/dns"), saved)
	}
	// Marked only now, so that the API reports an empty field together with the other errors.
	f.Field("host").Require()
	f.Field("origins").Require()
	return r.page("Add a site", newZoneTabs(r), formCard(r, "Proxied site", "Creates the zone, the DNS record, the origin pool and a managed certificate.", f))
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

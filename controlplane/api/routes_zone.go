package api

import (
	"errors"
	"io"
	"net/http"
	"reflect"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func (h *Handler) zoneRoutes() []*route {
	return []*route{
		read(route{
			pattern: "/v1/zones", access: forUsers, role: "viewer", scope: scopeRead, query: []string{"limit", "cursor"},
			summary: "List the workspace's zones by name",
		}, func(c *call) (client.Page[client.Zone], error) {
			p, err := c.page()
			if err != nil {
				return client.Page[client.Zone]{}, err
			}
			l, err := h.plane.Edit().Zones.ListZones(c.r.Context(), c.principal, p)
			return pageOf(l, zoneOf), err
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/zones", access: forUsers, role: "editor", scope: scopeEdit, status: http.StatusCreated,
			summary: "Create an empty zone",
		}, func(c *call, in client.NewZone) (client.Zone, error) {
			z, err := h.plane.Edit().Zones.CreateZone(c.r.Context(), c.principal, in.Name)
			return zoneOf(z), err
		}),
		read(route{
			pattern: "/v1/zones/{zone}", access: forUsers, role: "viewer", scope: scopeRead, summary: "Return a zone",
		}, func(c *call) (client.Zone, error) {
			z, err := h.plane.Edit().Zones.Zone(c.r.Context(), c.principal, c.param("zone"))
			if err == nil {
				c.setRevision(z.Revision)
			}
			return zoneOf(z), err
		}),
		remove(route{
			pattern: "/v1/zones/{zone}", access: forUsers, role: "editor", scope: scopeEdit, query: []string{"accept"}, slow: true,
			summary: "Delete a zone and its contents",
		}, func(c *call) error {
			return h.plane.History().ZoneHistory.Delete(c.r.Context(), c.principal, c.param("zone"), c.acceptedEffects())
		}),
		read(route{
			pattern: "/v1/zones/{zone}/records", access: forUsers, role: "viewer", scope: scopeRead,
			query: []string{"name", "type", "search", "limit", "cursor"}, summary: "List a zone's records",
		}, h.listRecords),
		write(route{
			method: http.MethodPost, pattern: "/v1/zones/{zone}/records", access: forUsers, role: "editor", scope: scopeEditRecords,
			status: http.StatusCreated, summary: "Add a record",
		}, func(c *call, in client.RecordEdit) (client.Record, error) {
			r, err := h.plane.Edit().Records.AddRecord(c.r.Context(), c.principal, c.param("zone"), edit.RecordInput(in))
			return c.taggedRecord(r, err)
		}),
		{
			method: http.MethodPost, pattern: "/v1/zones/{zone}/import", access: forUsers, role: "editor", scope: scopeEdit,
			query:   []string{"replace", "dry_run", "strict", "create", "if_fingerprint", "yes_delete", "accept"},
			summary: "Import a zone file (RFC 1035 §5) or a provider's export, all or nothing",
			inType:  "text/dns", limit: maxImportBody, out: reflect.TypeFor[client.ImportReport](), status: http.StatusOK, conditional: true,
			serve: h.importZone,
		},
		{
			method: http.MethodGet, pattern: "/v1/zones/{zone}/export", access: forUsers, role: "viewer", scope: scopeRead, slow: true,
			summary: "Export the zone's records as a zone file that can be imported again",
			outType: "text/dns", status: http.StatusOK, serve: h.exportZone,
		},
	}
}

// acceptedEffects returns the values in the accept parameter.
func (c *call) acceptedEffects() []string {
	return strings.FieldsFunc(c.args["accept"], func(r rune) bool { return r == ',' })
}

func (h *Handler) listRecords(c *call) (client.Page[client.Record], error) {
	p, err := c.page()
	if err != nil {
		return client.Page[client.Record]{}, err
	}
	q := edit.RecordQuery{Name: c.args["name"], Type: c.args["type"], Search: c.args["search"]}
	l, err := h.plane.Edit().Records.ListRecords(c.r.Context(), c.principal, c.param("zone"), q, p)
	if err != nil {
		return client.Page[client.Record]{}, err
	}
	writers, err := h.plane.Edit().Records.Writers(c.r.Context(), c.principal, c.param("zone"), l.Items)
	return pageOf(l, func(row model.RecordRow) client.Record {
		r := recordOf(row)
		r.TSIGKey = writers.Of(row.Record)
		return r
	}), err
}

func (h *Handler) importZone(c *call) error {
	o := edit.ImportOptions{IfRevision: c.condition.revision, IfFingerprint: c.args["if_fingerprint"], Accept: c.acceptedEffects()}
	flags := map[string]*bool{"replace": &o.Replace, "dry_run": &o.DryRun, "strict": &o.Strict, "create": &o.Create, "yes_delete": &o.YesDelete}
	for name, flag := range flags {
		var err error
		if *flag, err = c.flag(name); err != nil {
			return err
		}
	}
	body, err := c.body(maxImportBody, "text/dns", "text/plain")
	if err != nil {
		return err
	}
	in := &keptError{r: body}
	res, err := h.plane.Importer().Import(c.r.Context(), c.principal, c.param("zone"), in, o)
	if err != nil && in.started {
		// A client that is still sending could miss the response if the connection were closed.
		_, _ = io.Copy(io.Discard, in)
	}
	if in.err != nil {
		// Prefer the underlying read error (oversized or incomplete body) to the parser's error.
		return bodyError(in.err)
	}
	if err != nil {
		return err
	}
	out := client.ImportReport{
		ImportResult: client.ImportResult(res.ImportResult), Revision: res.Revision, Notes: res.Notes,
		Warnings: problemsOf(res.Warnings), Problems: problemsOf(res.Problems),
		EditsOmitted: res.EditsOmitted, MassRemoval: res.MassRemoval, Fingerprint: res.Fingerprint, Effects: res.Effects,
	}
	for _, e := range res.Edits {
		out.Edits = append(out.Edits, client.SyncEdit(e))
	}
	return c.json(http.StatusOK, out)
}

// keptError records a reader's error, which the consumer might not wrap.
type keptError struct {
	r       io.Reader
	err     error
	started bool
}

func (k *keptError) Read(p []byte) (int, error) {
	k.started = true
	n, err := k.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		k.err = err
	}
	return n, err
}

func (h *Handler) exportZone(c *call) error {
	w := &exportWriter{c: c, contentType: "text/dns"}
	err := sendPacked(w, func(file io.Writer) error {
		return h.plane.Edit().Zones.ExportZoneFile(c.r.Context(), c.principal, c.param("zone"), file)
	})
	if err != nil {
		return err
	}
	w.close()
	return nil
}

func zoneOf(z model.ZoneRow) client.Zone {
	return client.Zone{
		ID: string(z.ID), Name: z.Name.String(), Revision: z.Revision, Records: z.Records, CreatedAt: z.CreatedAt.UTC(),
	}
}

func recordOf(r model.RecordRow) client.Record {
	return client.Record{
		ID: r.ID, Name: r.Name.String(), Type: r.Type.String(), Content: r.Content,
		TTL: r.EffectiveTTL(), Proxied: r.Proxied, ZeroTTL: r.ZeroTTL,
	}
}

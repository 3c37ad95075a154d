package api

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/liveedit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/syntax/knownfields"
)

func (h *Handler) editRoutes() []*route {
	return []*route{
		write(route{
			method: http.MethodPost, pattern: "/v1/edits", access: forUsers, role: "editor", scope: scopeEditRecords,
			headers: []string{headerIdempotencyKey}, accepted: true, slow: true, limit: MaxLargeBody,
			summary: "Publish one edit without the zone's saved edits, or queue it (202)",
		}, h.publishEdit),
		read(route{
			pattern: "/v1/sites/{host}/live", access: forUsers, role: "editor", scope: scopeEdit, query: []string{"zone"}, slow: true,
			summary: "Return a site without its saved edits, as the base of an edit",
		}, func(c *call) (client.LiveSite, error) {
			found, version, err := h.plane.LiveEdits().Site(c.r.Context(), c.principal, c.param("host"), c.args["zone"])
			return client.LiveSite{Site: found, BaseVersion: version}, err
		}),
	}
}

func (h *Handler) publishEdit(c *call, in client.Edit) (*client.EditResult, error) {
	if err := model.Require(c.principal, model.RoleEditor); err != nil {
		return nil, err
	}
	key, err := c.idempotencyKey()
	if err != nil {
		return nil, err
	}
	e, err := liveEditOf(in, c.sent)
	if err != nil {
		return nil, err
	}
	o := liveedit.Options{Message: in.Message, Override: in.Override, Accept: in.Accept, DryRun: in.DryRun, Base: in.BaseVersion, IdempotencyKey: key}
	if in.CheckFirst && !in.DryRun {
		return h.checkAndPublish(c, e, o)
	}
	res, err := h.plane.LiveEdits().Publish(c.r.Context(), c.principal, e, o)
	if err != nil {
		return nil, err
	}
	return h.editResultOf(c, res), nil
}

// A checkedError is the failure of an edit that has passed its dry run.
type checkedError struct {
	error
	dryRun *client.EditResult
}

func (e *checkedError) Unwrap() error { return e.error }

func (h *Handler) checkAndPublish(c *call, e liveedit.Edit, o liveedit.Options) (*client.EditResult, error) {
	out := new(client.EditResult)
	describe := func(dryRun liveedit.Result) ([]byte, error) {
		out = h.editResultOf(c, dryRun)
		return model.Encode(out)
	}
	sent, err := h.plane.LiveEdits().CheckAndPublish(c.r.Context(), c.principal, e, o, describe)
	if sent == nil {
		return out, err
	}
	if len(sent.Answer) > 0 { // this is a retry, and the edit was checked in the first attempt
		out = new(client.EditResult)
		if err := json.Unmarshal(sent.Answer, out); err != nil {
			return nil, err
		}
	}
	if err != nil {
		return nil, &checkedError{error: err, dryRun: out}
	}
	out.Change, out.Revocable = c.submitted(sent.ChangeResult), changeOf(sent.Revocable)
	return out, nil
}

func (h *Handler) editResultOf(c *call, res liveedit.Result) *client.EditResult {
	out := &client.EditResult{
		Change: c.submitted(res.ChangeResult), Plan: dryRunOf(res.ChangeResult), Refusal: reasonOf(res.Refusal),
		Zone: res.Zone.String(), NewZone: res.NewZone, BaseVersion: res.Base,
		Site: res.Site, Access: res.Access(h.strangerTestFor(c.principal)), IfUnpublished: res.IfUnpublished,
		Warnings:  problemsOf(res.Warnings),
		Revocable: changeOf(res.Revocable),
	}
	if res.Refusal != nil {
		out.Drafts = res.Refusal.Drafts
	}
	for _, d := range res.NeededDrafts {
		out.NeededDrafts = append(out.NeededDrafts, client.NeededDraft{ID: d.ID, Kind: d.Item.Kind, Name: d.Item.Name, Live: d.IsLive})
	}
	return out
}

// siteConfigIn returns the text of put_site.config in the body of an edit.
func siteConfigIn(body []byte) []byte {
	var sent struct {
		PutSite struct {
			Config jsontext.Value `json:"config"`
		} `json:"put_site"`
	}
	_ = json.Unmarshal(body, &sent) // the route has decoded the same text
	return sent.PutSite.Config
}

// liveEditOf returns the one edit of a request, whose text is body.
func liveEditOf(in client.Edit, body []byte) (_ liveedit.Edit, err error) {
	var edits []liveedit.Edit
	if len(in.Operations) > 0 {
		edits = append(edits, liveedit.Operations{Zone: in.Zone, Ops: opTextsOf(in.Operations), WithDrafts: in.WithDrafts})
	}
	if in.AddSite != nil {
		edits = append(edits, liveedit.AddSite(*in.AddSite))
	}
	if s := in.PutSite; s != nil {
		put := liveedit.PutSite{Host: s.Host, Zone: in.Zone, Config: s.Config, Replace: s.Replace}
		if s.KnownFields != "" {
			put.Known, err = knownfields.Parse(s.KnownFields)
		}
		if err != nil {
			return nil, model.Malformed("", "known_fields", "malformed", "%v", err)
		}
		put.Config.DefaultHTTPS = omitsHTTPSOnly(siteConfigIn(body), put.Known)
		edits = append(edits, put)
	}
	if in.RemoveSite != "" {
		edits = append(edits, liveedit.RemoveSite{Host: in.RemoveSite})
	}
	if len(in.Settings) > 0 {
		edits = append(edits, liveedit.Settings{Zone: in.Zone, Set: in.Settings})
	}
	if len(in.Checks) > 0 {
		edits = append(edits, liveedit.Settings{Zone: in.Zone, Checks: in.Checks})
	}
	if t := in.PoolTLS; t != nil {
		edits = append(edits, liveedit.PoolTLS{Zone: in.Zone, Pool: t.Pool, CA: t.CA, Certificate: t.Certificate, SealedKey: t.SealedKey})
	}
	if len(edits) != 1 {
		return nil, model.Malformed("", "edit", "malformed", "set exactly one of operations, add_site, put_site, remove_site, settings, checks and pool_tls")
	}
	if in.Zone != "" && (in.AddSite != nil || in.RemoveSite != "") {
		return nil, model.Malformed("", "zone", "malformed", "omit it; add_site has its own zone, and remove_site finds the zone by the host")
	}
	return edits[0], nil
}

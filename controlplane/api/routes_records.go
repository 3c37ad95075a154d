package api

import (
	"errors"
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func (h *Handler) recordRoutes() []*route {
	const one = "/v1/zones/{zone}/records/{id}"
	records := h.plane.Edit().Records
	return []*route{
		read(route{
			pattern: one, access: forUsers, role: "viewer", scope: scopeRead, summary: "Return a record and its ETag",
		}, func(c *call) (client.Record, error) {
			row, err := records.Get(c.r.Context(), c.principal, c.param("zone"), c.param("id"))
			if err != nil {
				return client.Record{}, err
			}
			writers, err := records.Writers(c.r.Context(), c.principal, c.param("zone"), []model.RecordRow{row})
			r, err := c.taggedRecord(row, err)
			r.TSIGKey = writers.Of(row.Record)
			return r, err
		}),
		write(route{
			method: http.MethodPut, pattern: one, access: forUsers, role: "editor", scope: scopeEditRecords, conditional: true,
			summary: "Replace a record",
		}, func(c *call, in client.RecordEdit) (client.Record, error) {
			return c.taggedRecord(records.Update(c.r.Context(), c.principal, c.param("zone"), c.param("id"), edit.RecordInput(in), c.condition.revision))
		}),
		remove(route{
			pattern: one, access: forUsers, role: "editor", scope: scopeEditRecords, conditional: true, summary: "Delete a record",
		}, func(c *call) error {
			return records.Delete(c.r.Context(), c.principal, c.param("zone"), c.param("id"), c.condition.revision)
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/zones/{zone}/record-sets", access: forUsers, role: "editor", scope: scopeEditRecords,
			conditional: true, summary: "Create or replace all the records of one name and type",
		}, func(c *call, in client.RecordSet) (client.Page[client.Record], error) {
			rows, err := records.SetIf(c.r.Context(), c.principal, c.param("zone"), edit.RecordSet(in), c.condition.revision)
			if err == nil {
				c.setRevision(edit.SetTag(rows))
			}
			return pageOf(model.Listing[model.RecordRow]{Items: rows}, recordOf), err
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/zones/{zone}/record-check", access: forUsers, role: "editor", scope: scopeEditRecords, slow: true,
			summary: "List the problems that an edit of one record would cause, without saving it",
		}, func(c *call, in client.RecordCheck) (client.RecordCheckResult, error) {
			problems, err := h.plane.RecordChecker().Check(c.r.Context(), c.principal, c.param("zone"), in.ID, (*edit.RecordInput)(in.Record))
			return client.RecordCheckResult{Problems: problemsOf(problems)}, err
		}),
	}
}

// taggedRecord converts the result of a record operation and sets its ETag.
func (c *call) taggedRecord(r model.RecordRow, err error) (client.Record, error) {
	if err == nil {
		c.setRevision(r.Tag())
	} else if errors.Is(err, model.ErrExists) {
		c.condition = condition{} // a duplicate of another record is not a failed precondition
	}
	return recordOf(r), err
}

func (h *Handler) recordSetRoutes() []*route {
	const one = "/v1/zones/{zone}/record-sets/{name}/{type}"
	records := h.plane.Edit().Records
	return []*route{
		read(route{
			pattern: one, access: forUsers, role: "viewer", scope: scopeRead, summary: "Return the records of one name and type, and their ETag",
		}, func(c *call) (client.RecordSetValue, error) {
			return c.taggedSet(records.GetSet(c.r.Context(), c.principal, c.param("zone"), c.param("name"), c.param("type")))
		}),
		write(route{
			method: http.MethodPut, pattern: one, access: forUsers, role: "editor", scope: scopeEditRecords, conditional: true,
			summary: "Create or replace the records of one name and type",
		}, func(c *call, in client.RecordSetValue) (client.RecordSetValue, error) {
			set := edit.RecordSet{Name: in.Name, Type: in.Type, Contents: in.Contents, TTL: &in.TTL, Proxied: &in.Proxied, ZeroTTL: in.ZeroTTL}
			return c.taggedSet(records.PutSet(c.r.Context(), c.principal, c.param("zone"), c.param("name"), c.param("type"), set, c.condition.revision))
		}),
		remove(route{
			pattern: one, access: forUsers, role: "editor", scope: scopeEditRecords, conditional: true,
			summary: "Delete the records of one name and type",
		}, func(c *call) error {
			return records.DeleteSet(c.r.Context(), c.principal, c.param("zone"), c.param("name"), c.param("type"), c.condition.revision)
		}),
	}
}

// taggedSet converts the result of a record set operation and sets its ETag.
func (c *call) taggedSet(rows []model.RecordRow, err error) (client.RecordSetValue, error) {
	if err != nil {
		return client.RecordSetValue{}, err
	}
	c.setRevision(edit.SetTag(rows))
	r := recordOf(rows[0])
	set := client.RecordSetValue{Name: r.Name, Type: r.Type, TTL: r.TTL, Proxied: r.Proxied, ZeroTTL: r.ZeroTTL}
	for _, row := range rows {
		set.Contents = append(set.Contents, row.Content)
	}
	slices.Sort(set.Contents)
	return set, nil
}

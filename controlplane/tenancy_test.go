package controlplane_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// A zone of another workspace cannot be told from one that does not exist, whatever is done with it.
func TestForeignZoneIsAbsent(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		z := w.zone(t, w.editor, "example.com")
		rec := w.record(t, w.editor, "example.com", "www", "A", "192.0.2.1")
		if _, err := edit.ObjectsOf(w.svc.Edit().Zones, kinds.List).Put(t.Context(), w.editor, "example.com", "office", zone.List{Kind: zone.ListIP}, model.Any); err != nil {
			t.Fatal(err)
		}
		ok := edit.RecordInput{Name: "@", Type: "TXT", Content: `"x"`}
		bad := edit.RecordInput{Name: "a..b", Type: "NOSUCH", Content: "x"}
		type deed func(ctx context.Context, p model.Principal, ref string) error
		rows := map[string]deed{
			"show": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := w.svc.Edit().Zones.Zone(ctx, p, ref)
				return err
			},
			"delete": func(ctx context.Context, p model.Principal, ref string) error {
				return w.svc.Edit().Zones.DeleteZone(ctx, p, ref)
			},
			"list records": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := w.svc.Edit().Records.ListRecords(ctx, p, ref, edit.RecordQuery{}, model.Page{})
				return err
			},
			"list records after a record": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := w.svc.Edit().Records.ListRecords(ctx, p, ref, edit.RecordQuery{}, model.Page{After: rec.ID})
				return err
			},
			"add record": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := w.svc.Edit().Records.AddRecord(ctx, p, ref, ok)
				return err
			},
			"add malformed record": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := w.svc.Edit().Records.AddRecord(ctx, p, ref, bad)
				return err
			},
			"update record": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := w.svc.Edit().Records.Update(ctx, p, ref, rec.ID, ok, model.Any)
				return err
			},
			"delete record": func(ctx context.Context, p model.Principal, ref string) error {
				return w.svc.Edit().Records.Delete(ctx, p, ref, rec.ID, model.Any)
			},
			"import": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := w.svc.Importer().Import(ctx, p, ref, strings.NewReader("bad"), edit.ImportOptions{})
				return err
			},
			"export": func(ctx context.Context, p model.Principal, ref string) error {
				var out bytes.Buffer
				err := w.svc.Edit().Zones.ExportZoneFile(ctx, p, ref, &out)
				if out.Len() > 0 {
					t.Error("export wrote something")
				}
				return err
			},
			"patch settings": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := w.svc.Edit().Zones.PatchSettings(ctx, p, ref, map[string]string{"no_such": "1"}, model.Any)
				return err
			},
			"get settings": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := edit.ObjectsOf(w.svc.Edit().Zones, kinds.Settings).Get(ctx, p, ref, "")
				return err
			},
			"get list": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := edit.ObjectsOf(w.svc.Edit().Zones, kinds.List).Get(ctx, p, ref, "office")
				return err
			},
			"list lists": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := edit.ObjectsOf(w.svc.Edit().Zones, kinds.List).List(ctx, p, ref)
				return err
			},
			"put list": func(ctx context.Context, p model.Principal, ref string) error {
				_, err := edit.ObjectsOf(w.svc.Edit().Zones, kinds.List).Put(ctx, p, ref, "office", zone.List{}, model.Any)
				return err
			},
			"delete list": func(ctx context.Context, p model.Principal, ref string) error {
				return edit.ObjectsOf(w.svc.Edit().Zones, kinds.List).Delete(ctx, p, ref, "office", model.Any)
			},
			"delete settings": func(ctx context.Context, p model.Principal, ref string) error {
				return edit.ObjectsOf(w.svc.Edit().Zones, kinds.Settings).Delete(ctx, p, ref, "", model.Any)
			},
		}
		refs := []struct{ foreign, absent string }{
			{string(z.ID), "0198c5a0-0000-7000-8000-00000000dead"},
			{"example.com", "example.net"},
			{"EXAMPLE.com.", "EXAMPLE.net."},
		}
		for name, do := range rows {
			for _, ref := range refs {
				foreign, absent := do(t.Context(), w.stranger, ref.foreign), do(t.Context(), w.stranger, ref.absent)
				if !errors.Is(foreign, model.ErrNotFound) || errors.Is(foreign, model.ErrNoRoute) {
					t.Errorf("%s %s: %v", name, ref.foreign, foreign)
					continue
				}
				if a, b := strings.ReplaceAll(foreign.Error(), ref.foreign, "REF"), strings.ReplaceAll(absent.Error(), ref.absent, "REF"); a != b {
					t.Errorf("%s: foreign %q, absent %q", name, a, b)
				}
			}
		}

		// A foreign record in one's own zone, in a path and in a cursor.
		w.zone(t, w.stranger, "example.net")
		_, err := w.svc.Edit().Records.Update(t.Context(), w.stranger, "example.net", rec.ID, ok, model.Any)
		wantError(t, "update of a foreign record", err, model.ErrNotFound)
		wantError(t, "delete of a foreign record", w.svc.Edit().Records.Delete(t.Context(), w.stranger, "example.net", rec.ID, model.Any), model.ErrNotFound)
		_, foreign := w.svc.Edit().Records.ListRecords(t.Context(), w.stranger, "example.net", edit.RecordQuery{}, model.Page{After: rec.ID})
		_, absent := w.svc.Edit().Records.ListRecords(t.Context(), w.stranger, "example.net", edit.RecordQuery{}, model.Page{After: "0198c5a0-0000-7000-8000-00000000dead"})
		if (foreign == nil) != (absent == nil) || foreign != nil && errors.Is(foreign, model.ErrNotFound) != errors.Is(absent, model.ErrNotFound) {
			t.Errorf("a foreign cursor: %v, an absent one: %v", foreign, absent)
		}

		// What could not be published beside it is not made.
		for name, code := range map[string]string{"example.com": "zone_taken", "a.example.com": "zone_not_delegated"} {
			_, err := w.svc.Edit().Zones.CreateZone(t.Context(), w.stranger, name)
			if ps := problems(t, name, err); len(ps) != 1 || ps[0].Zone != name || ps[0].Code != code {
				t.Errorf("%s: %+v", name, ps)
			}
		}
		after, err := w.svc.Edit().Zones.Zone(t.Context(), w.viewer, string(z.ID))
		if err != nil || after.Records != 1 {
			t.Errorf("the zone afterwards: %+v, %v", after, err)
		}
		if l, err := w.svc.Edit().Zones.ListZones(t.Context(), w.stranger, model.Page{}); err != nil || len(l.Items) != 1 || l.Items[0].ID == z.ID {
			t.Errorf("the stranger's zones: %+v, %v", l, err)
		}
	})
}

// Who may do what, by principal: the whole of Service.
func TestAuthorisation(t *testing.T) {
	w := newWorld(t)
	w.published(t)
	n := w.node(t, "fra1")
	bareOperator := w.operator
	bareOperator.Role = ""
	principals := []struct {
		name string
		p    model.Principal
	}{
		{"viewer", w.viewer},
		{"editor", w.editor},
		{"admin", admin(w.viewer)},
		{"operator without a role", bareOperator},
		{"node", n},
		{"nobody", model.Principal{}},
	}
	const (
		yes    = 'y' // not refused for who asks
		no     = 'f' // ErrForbidden
		hidden = '-' // ErrNoRoute
	)
	ctx := t.Context()
	rows := []struct {
		name string
		want string // by principal
		do   func(p model.Principal) error
	}{
		{"list zones", "yyy---", func(p model.Principal) error {
			_, err := w.svc.Edit().Zones.ListZones(ctx, p, model.Page{})
			return err
		}},
		{"show zone", "yyy---", func(p model.Principal) error { _, err := w.svc.Edit().Zones.Zone(ctx, p, "example.com"); return err }},
		{"create zone", "fyy---", func(p model.Principal) error { _, err := w.svc.Edit().Zones.CreateZone(ctx, p, "bad"); return err }},
		{"delete zone", "fyy---", func(p model.Principal) error { return w.svc.Edit().Zones.DeleteZone(ctx, p, "none.example") }},
		{"list records", "yyy---", func(p model.Principal) error {
			_, err := w.svc.Edit().Records.ListRecords(ctx, p, "example.com", edit.RecordQuery{}, model.Page{})
			return err
		}},
		{"add record", "fyy---", func(p model.Principal) error {
			_, err := w.svc.Edit().Records.AddRecord(ctx, p, "example.com", edit.RecordInput{})
			return err
		}},
		{"update record", "fyy---", func(p model.Principal) error {
			_, err := w.svc.Edit().Records.Update(ctx, p, "example.com", "x", edit.RecordInput{}, model.Any)
			return err
		}},
		{"delete record", "fyy---", func(p model.Principal) error {
			return w.svc.Edit().Records.Delete(ctx, p, "example.com", "x", model.Any)
		}},
		{"import", "fyy---", func(p model.Principal) error {
			_, err := w.svc.Importer().Import(ctx, p, "none.example", strings.NewReader(""), edit.ImportOptions{})
			return err
		}},
		{"export", "yyy---", func(p model.Principal) error {
			return w.svc.Edit().Zones.ExportZoneFile(ctx, p, "none.example", &bytes.Buffer{})
		}},
		{"list lists", "yyy---", func(p model.Principal) error {
			_, err := edit.ObjectsOf(w.svc.Edit().Zones, kinds.List).List(ctx, p, "example.com")
			return err
		}},
		{"get list", "yyy---", func(p model.Principal) error {
			_, err := edit.ObjectsOf(w.svc.Edit().Zones, kinds.List).Get(ctx, p, "example.com", "x")
			return err
		}},
		{"put list", "fyy---", func(p model.Principal) error {
			_, err := edit.ObjectsOf(w.svc.Edit().Zones, kinds.List).Put(ctx, p, "example.com", "x", zone.List{}, model.Any)
			return err
		}},
		{"delete list", "fyy---", func(p model.Principal) error {
			return edit.ObjectsOf(w.svc.Edit().Zones, kinds.List).Delete(ctx, p, "example.com", "x", model.Any)
		}},
		{"patch settings", "fyy---", func(p model.Principal) error {
			_, err := w.svc.Edit().Zones.PatchSettings(ctx, p, "example.com", nil, model.Any)
			return err
		}},
		{"config", "yyy---", func(p model.Principal) error { _, err := w.svc.Status().ZoneStatus(ctx, p, ""); return err }},
		{"tokens", "yyy---", func(p model.Principal) error {
			_, err := w.svc.Access().Tokens.ListTokens(ctx, p, false, model.Page{})
			return err
		}},
		{"all tokens", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Tokens.ListTokens(ctx, p, true, model.Page{})
			return err
		}},
		{"create token", "yyyy--", func(p model.Principal) error {
			_, err := w.svc.Access().Tokens.CreateToken(ctx, p, access.TokenRequest{})
			return err
		}},
		{"revoke token", "yyyy--", func(p model.Principal) error { return w.svc.Access().Tokens.RevokeToken(ctx, p, "x") }},
		{"audit", "ffy---", func(p model.Principal) error {
			_, err := w.svc.Access().Audit.SearchAudit(ctx, p, false, access.AuditFilter{}, model.Page{})
			return err
		}},
		{"all audit", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Audit.SearchAudit(ctx, p, true, access.AuditFilter{}, model.Page{})
			return err
		}},
		{"plan", "---y--", func(p model.Principal) error {
			_, err := w.svc.History().Reviewer.Plan(ctx, p, history.PlanRequest{})
			return err
		}},
		{"apply", "---y--", func(p model.Principal) error {
			_, err := resultOf(w.svc.Publish().Applier.Submit(ctx, p, publish.ApplyRequest{}))
			return err
		}},
		{"history", "---y--", func(p model.Principal) error {
			_, err := w.svc.History().History.List(ctx, p, model.Page{})
			return err
		}},
		{"workspaces", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Workspaces.ListWorkspaces(ctx, p, model.Page{})
			return err
		}},
		{"create workspace", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Workspaces.CreateWorkspace(ctx, p, "", "")
			return err
		}},
		{"update workspace", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Workspaces.UpdateWorkspace(ctx, p, w.viewer.Workspace, access.WorkspacePatch{})
			return err
		}},
		{"plans", "---y--", func(p model.Principal) error { _, err := w.svc.Access().Workspaces.ListPlans(ctx, p); return err }},
		{"show plan", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Workspaces.PlanByName(ctx, p, "standard")
			return err
		}},
		{"put plan", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Workspaces.PutPlan(ctx, p, zone.Plan{})
			return err
		}},
		{"users", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Users.ListUsers(ctx, p, model.Page{})
			return err
		}},
		{"create user", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Users.CreateUser(ctx, p, "", false)
			return err
		}},
		{"memberships", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Users.Memberships(ctx, p, "you@example.com")
			return err
		}},
		{"set membership", "---y--", func(p model.Principal) error {
			_, err := w.svc.Access().Users.SetMembership(ctx, p, "x", "y", "owner")
			return err
		}},
		{"nodes", "---y--", func(p model.Principal) error { _, err := w.svc.Fleet().Nodes.ListNodes(ctx, p); return err }},
		{"create node", "---y--", func(p model.Principal) error { _, err := w.svc.Fleet().Nodes.CreateNode(ctx, p, ""); return err }},
		{"delete node", "---y--", func(p model.Principal) error { return w.svc.Fleet().Nodes.DeleteNode(ctx, p, "x") }},
		{"poll", "----y-", func(p model.Principal) error {
			_, err := w.svc.Fleet().Delivery.Poll(ctx, p, nodeproto.Poll{})
			return err
		}},
		{"ack", "----y-", func(p model.Principal) error { return w.svc.Fleet().Delivery.Ack(ctx, p, nodeproto.Ack{Boot: boot}) }},
	}
	for _, r := range rows {
		for i, who := range principals {
			err := r.do(who.p)
			got := yes
			switch {
			case errors.Is(err, model.ErrNoRoute):
				got = hidden
			case errors.Is(err, model.ErrForbidden):
				got = no
			}
			if want := rune(r.want[i]); got != want {
				t.Errorf("%s as %s: %c (%v), want %c", r.name, who.name, got, err, want)
			}
		}
	}
}

func admin(p model.Principal) model.Principal {
	p.Role = model.RoleAdmin
	return p
}

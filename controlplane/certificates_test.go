package controlplane_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/feature"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

func TestRenewStartsAnOrderOrExplains(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		const directory, recipient = "https://ca.test", "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"
		ctx, db, z := t.Context(), w.open(t), w.published(t)
		w.svc = w.service(t, db, func(c *controlplane.Config) { c.ACMEDirectory, c.SecretRecipient = directory, recipient })
		got(edit.ObjectsOf(w.svc.Edit().Zones, kinds.TLSHost).Put(ctx, w.editor, "example.com", "www", zone.TLSHost{Managed: true}, model.Any))(t)
		w.apply(t, publish.ApplyRequest{})
		store, now := db.Certificates(), w.clock.now()
		succeeds(t, store.AcquireLease(ctx, "test", time.Hour))
		expect := func(h certstate.Host, waiting, refusal string) {
			t.Helper()
			if h.Retry.Directory, h.Retry.Challenge = directory, zone.ChallengeHTTP; h.Name == "" {
				h.Key, h.Workspace = certstate.Key{Zone: z.ID, Name: "www.example.com"}, w.editor.Workspace
			}
			got(store.Save(ctx, "test", certstate.Change{Host: h, ClearRequest: true}))(t)
			if s := got(w.svc.Fleet().Certificates.List(ctx, w.viewer, false))(t)[0]; !strings.Contains(s.WaitingFor, waiting) {
				t.Errorf("waiting for %q, want %q", s.WaitingFor, waiting)
			}
			_, err := w.svc.Fleet().Certificates.Renew(ctx, w.editor, "example.com", "www")
			requested := len(got(store.RequestedHosts(ctx))(t)) > 0
			if requested != (refusal == "") || (err == nil) != requested || err != nil && !strings.Contains(err.Error(), refusal) {
				t.Errorf("%s: requested %t with error %v, want %q", waiting, requested, err, refusal)
			}
		}
		expect(certstate.Host{}, "an active node", "no active node")
		succeeds(t, w.svc.Fleet().Delivery.Ack(ctx, w.node(t, "edge"), nodeproto.Ack{
			Boot: strings.Repeat("a", 32), Build: &nodeproto.Build{Features: feature.Names(), Recipients: []string{recipient}},
		}))
		later := now.Add(time.Hour).Truncate(time.Second)
		at, failed := later.UTC().Format(time.RFC3339), slices.Repeat([]time.Time{later.Add(-time.Hour)}, certstate.MaxRejections)
		backOff, open := certstate.Retry{Code: "dns", Rejected: 4, At: later}, certstate.Order{URL: "open", Stage: certstate.Authorized, Since: now}
		elsewhere := certstate.Reach{Verdict: certstate.Elsewhere, Detail: "detail"}
		expect(certstate.Host{Retry: backOff, Rejections: failed[1:], Reach: elsewhere}, "the name to reach a node (detail)", "")
		expect(certstate.Host{Retry: backOff, Rejections: failed}, "limit of 5", at)
		expect(certstate.Host{Order: open, Retry: certstate.Retry{Code: "other", NotBefore: later}}, "the CA to finish", "")
		expect(certstate.Host{Order: open, Rejections: failed[1:]}, "the CA to finish", at)
		expect(certstate.Host{Retry: certstate.Retry{Code: certstate.CodeRateLimited, NotBefore: later}}, "Retry-After", at)
		expect(certstate.Host{Retry: certstate.Retry{Code: "dns", NotBefore: now.Add(-time.Second)}, Rejections: failed}, "limit of 5", at)
		got(store.Save(ctx, "test", certstate.Change{Host: certstate.Host{Key: certstate.Key{Zone: z.ID, Name: "www.example.com"}, Workspace: w.editor.Workspace}}))(t)
		expect(certstate.Host{
			Key: certstate.Key{Zone: z.ID, Name: "other"}, Workspace: w.stranger.Workspace, Retry: certstate.Retry{AllHosts: true, NotBefore: later},
		}, "the CA to become available", at)
		expect(certstate.Host{
			Key: certstate.Key{Zone: z.ID, Name: "other"}, Workspace: w.stranger.Workspace,
			Retry: certstate.Retry{Code: "invalidProfile", AllHosts: true, NotBefore: later},
		}, "an operator to correct", at)
	})
}

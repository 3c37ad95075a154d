package publish_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/authority"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

// update has the node poll, and then forward a dynamic update.
func (p *platform) update(key zonedns.AccessKey, op change.Op) error {
	_, _ = p.Plane.Fleet().Delivery.Poll(p.t.Context(), p.node, nodeproto.Poll{}) // it fails if the live version is damaged
	return p.forward(key, op)
}

// forward sends a dynamic update that sets or deletes a record set of ownZone. DNS cannot express that
// a record is proxied.
func (p *platform) forward(key zonedns.AccessKey, op change.Op) error {
	m := new(dns.Msg).SetUpdate(ownZone + ".")
	m.RemoveRRset([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: op.Item.Name + ".", Rrtype: uint16(op.Item.Type)}}})
	for _, r := range op.Value.Records {
		m.Insert([]dns.RR{must(dns.NewRR(fmt.Sprintf("%s. %d %s %s", r.Name, r.EffectiveTTL(), r.Type, r.Content)))(p)})
	}
	in := zonedns.Update{Zone: zone.MustName(ownZone), Key: key.Name, Created: key.Created, Message: must(m.Pack())(p)}
	_, err := p.Authority().Updates.Run(p.t.Context(), p.node, in)
	p.Publish().Updates.FoldSoon()
	return err
}

func TestUpdatesOutlastAFreeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, ctx, apex := newPlatform(t), t.Context(), zone.MustName(ownZone)
		key := must(p.Authority().TSIG.Add(ctx, p.operator, ownZone, authority.KeyRequest{Name: "router", Allow: []string{"update"}}))(p).Key
		ops := must(change.ParseOps(apex, []change.OpText{set("a", "A", "192.0.2.3"), set("b", "A", "192.0.2.4")}))(p)
		must(p.Publish().Changes.SetFreeze(ctx, p.operator, true, ""))(p)
		p.check(p.update(key, ops[0]))
		p.features = slices.DeleteFunc(p.features, func(name string) bool { return name == feature.UpdateLog })
		p.acknowledge()
		p.check(p.update(key, ops[1]))

		// The node no longer follows the log, so only a fold brings it the second update.
		time.Sleep(change.MaxWait + time.Minute)
		p.runQueue(time.Second)
		changes := must(p.Publish().Changes.List(ctx, p.operator, publish.ChangeQuery{}, model.Page{Limit: 2}))(p).Items
		for _, c := range changes {
			if !c.Logged || c.State != change.Published {
				t.Errorf("the update %s is %s, and logged: %t", c.ID, c.State, c.Logged)
			}
		}
	})
}

// If the database is a backup, the update's change would end as needless, although nodes serve another value.
func TestUpdateIsNotPublishedBeforeANodeConfirmsTheDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, ctx, apex := newPlatform(t), t.Context(), zone.MustName(ownZone)
		key := must(p.Authority().TSIG.Add(ctx, p.operator, ownZone, authority.KeyRequest{Name: "router", Allow: []string{"update"}}))(p).Key
		ops := must(change.ParseOps(apex, []change.OpText{set("a", "A", "192.0.2.3")}))(p)
		p.restart()
		time.Sleep(time.Second)
		p.check(p.forward(key, ops[0]))
		p.runQueue(time.Second)
		if c := must(p.Publish().Changes.List(ctx, p.operator, publish.ChangeQuery{}, model.Page{Limit: 1}))(p).Items[0]; c.State != change.Queued {
			t.Errorf("the update's change is %s", c.State)
		}
	})
}

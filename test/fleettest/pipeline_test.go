package fleettest_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// pipeline is a tenant's token that can edit and publish one zone.
type pipeline struct {
	*client.Client
	f       fleet
	zone    string
	tokenID string
	admin   *client.Client // of its workspace
}

// pipelines creates n workspaces, each with a zone that has the address 192.0.2.1 for www, and
// publishes them with the operator's zone.
func (f fleet) pipelines(n int) (all []*pipeline) {
	f.t.Helper()
	ctx := f.t.Context()
	for i := range n {
		p := &pipeline{f: f, zone: fmt.Sprintf("t%d.example", i)}
		f.Must(f.API.CreateWorkspace(ctx, client.NewWorkspace{Name: p.zone, Plan: "standard"}))
		f.Must(f.API.GrantOrigins(ctx, client.NewOriginGrant{Range: "private", Workspaces: []string{p.zone}}))
		f.Must(f.API.CreateUser(ctx, client.NewUser{Email: "ci@" + p.zone}))
		f.Must(nil, f.API.SetMembership(ctx, "ci@"+p.zone, client.Membership{Workspace: p.zone, Role: "admin"}))
		p.admin, _ = p.token(nil)
		f.Must(p.admin.CreateZone(ctx, client.NewZone{Name: p.zone}))
		f.Must(p.admin.AddRecord(ctx, p.zone, client.RecordEdit{Name: "www", Type: "A", Content: "192.0.2.1"}))
		p.Client, p.tokenID = p.token(&client.TokenScope{Actions: []string{"edit", "publish"}, Zones: []string{p.zone}})
		all = append(all, p)
	}
	f.Edit("www A 192.0.2.1")
	f.Publish()
	return all
}

func (p *pipeline) token(scope *client.TokenScope) (*client.Client, string) {
	f := p.f
	f.t.Helper()
	token, err := f.API.CreateToken(f.t.Context(), client.NewToken{Name: "ci", User: "ci@" + p.zone, Workspace: p.zone, Scope: scope})
	f.Must(token, err)
	c, err := client.New(f.URL, token.Secret, f.HTTP)
	f.Must(c, err)
	return c, token.ID
}

// op returns an operation on a record set.
func op(action, name, rrtype string, contents ...string) client.Operation {
	return client.Operation{Op: action, Name: name, Type: rrtype, Contents: contents}
}

func changeSet(ops ...client.Operation) client.ChangeSet { return client.ChangeSet{Operations: ops} }

func disruptive(ops ...client.Operation) client.ChangeSet {
	return client.ChangeSet{Operations: ops, AcceptDisruption: true}
}

// send returns the change that a change set makes. It can be called from any goroutine.
func (p *pipeline) send(set client.ChangeSet) *client.Change {
	p.f.t.Helper()
	res, err := p.ChangeZone(p.f.t.Context(), p.zone, set)
	if err != nil {
		p.f.t.Errorf("change %s: %v", p.zone, err)
		return new(client.Change)
	}
	return res.Change
}

// await follows a change to its end, which must be the given state.
func (p *pipeline) await(c *client.Change, want string) *client.Change {
	p.f.t.Helper()
	for !c.Done() {
		next, err := p.AwaitChange(p.f.t.Context(), c.ID, c.Seen, 30*time.Second)
		if err != nil {
			p.f.t.Errorf("wait for a change of %s: %v", p.zone, err)
			return c
		}
		c = next
	}
	if c.State != want {
		p.f.t.Errorf("a change of %s is %s (%+v), want %s", p.zone, c.State, c.Reason, want)
	}
	return c
}

func (p *pipeline) publish(set client.ChangeSet) *client.Change {
	p.f.t.Helper()
	return p.await(p.send(set), client.ChangeServed)
}

// refuses checks the code with which a change set fails.
func (p *pipeline) refuses(set client.ChangeSet, code string) *client.Error {
	p.f.t.Helper()
	_, err := p.ChangeZone(p.f.t.Context(), p.zone, set)
	return wantCode(p.f.t, err, code)
}

func wantCode(t *testing.T, err error, code string) *client.Error {
	t.Helper()
	e, ok := errors.AsType[*client.Error](err)
	if !ok || e.Code != code {
		t.Fatalf("got %v, want an error with the code %s", err, code)
	}
	return e
}

// wantPending checks whether the saved zone differs from the live one.
func (p *pipeline) wantPending(want bool) {
	p.f.t.Helper()
	status, err := p.ZoneStatus(p.f.t.Context(), p.zone)
	if p.f.Must(status, err); status.HasUnpublishedChanges != want {
		p.f.t.Errorf("%s has unpublished changes: %t, want %t", p.zone, !want, want)
	}
}

// answers waits until every node answers a query with exactly these values.
func (f fleet) answers(name string, qtype uint16, want ...string) {
	f.t.Helper()
	slices.Sort(want)
	f.eventually(name, f.Nodes, func(n *rig.Node) error {
		m, err := n.Lookup(name, qtype)
		if err != nil {
			return err
		}
		var got []string
		for _, rr := range m.Answer {
			got = append(got, dns.Field(rr, 1))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// useTrials makes two stages with the default soak the cluster's method.
func (f fleet) useTrials() {
	f.t.Helper()
	f.reports(map[string]any{"cohort": true, "stale": false})
	f.gdn(exitGood, "cluster", "set", "rollout=coordinated", "confirm_window=10m", "stages=1,100%")
}

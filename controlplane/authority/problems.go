package authority

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// patience is how long a node or secondary may lag before that is a problem.
const patience = 5 * time.Minute

// Rows returns the states of the published zones of a workspace, or of all if it is empty.
func (k *Keeper) Rows(ctx context.Context, workspace string) (live []zonedns.Row, err error) {
	if !k.inUse() {
		return nil, nil
	}
	rows, err := k.states.store.OfWorkspace(ctx, workspace)
	for _, r := range rows {
		if z := k.zone(r.Name); z != nil && z.ID == r.Zone {
			live = append(live, r)
		}
	}
	return live, err
}

func (k *Keeper) zone(name zone.Name) *zone.Zone {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.zones[name]
}

// Problems returns what is wrong with the signing and transfers of those zones.
func (k *Keeper) Problems(ctx context.Context, workspace string) ([]fleet.Problem, error) {
	rows, err := k.Rows(ctx, workspace)
	if err != nil {
		return nil, err
	}
	return k.ProblemsOf(ctx, rows)
}

// ProblemsOf is like Problems for the result of Rows.
func (k *Keeper) ProblemsOf(ctx context.Context, rows []zonedns.Row) (found []fleet.Problem, err error) {
	if len(rows) == 0 {
		return nil, nil
	}
	c, err := k.states.census(ctx)
	now := k.states.clock.DatabaseNow()
	for i := range rows {
		r := &rows[i]
		for _, p := range slices.Concat(signingProblems(r, c, now), transferProblems(r, k.zone(r.Name), now), tsigProblems(r, now)) {
			found = append(found, fleet.Problem{Problem: p, Zone: r.Name, ZoneID: r.Zone})
		}
	}
	return found, err
}

func signingProblems(r *zonedns.Row, c census, now time.Time) (found []problem.Problem) {
	since := r.DNSSEC.Since.Time()
	add := func(code problem.Code, since time.Time, detail, format string, args ...any) {
		found = append(found, problem.Problem{
			Object: problem.Object{Kind: problem.DNSKeys, Name: r.Name.String()}, Code: code, Since: since, Detail: detail, Cause: fmt.Sprintf(format, args...),
		})
	}
	var failing, behind []string
	var cause string
	for _, n := range c.lag(r, r.Progress.Sequence, r.Progress.Serial).Nodes {
		if n.Error != "" {
			failing, cause = append(failing, n.Name), n.Error
		} else {
			behind = append(behind, n.Name)
		}
	}
	if failing != nil {
		add(problem.KeysUnusable, r.Progress.ChangedAt, fleet.NameNodes(failing)+": "+cause, "%d of %d nodes cannot use the zone's newest keys", len(failing), len(c.nodes))
	}
	if !r.DNSSEC.Signed() {
		return found
	}
	if behind != nil && r.Progress.ReachedAt.IsZero() && now.Sub(since) > patience {
		add(problem.KeysUndelivered, since, fleet.NameNodes(behind), "%d of %d nodes have not confirmed the zone's newest keys", len(behind), len(c.nodes))
	}
	if r.Mismatched() && !r.DNSSEC.Moving() {
		add(problem.DSMismatch, since, "", "the parent zone's DS records match none of the zone's keys, so validating resolvers reject the nodes' answers")
	} else if bogus := r.Bogus(); bogus != nil {
		add(problem.ServerBogus, r.Progress.Delegation.At, "", "validating resolvers reject answers from its name server %s", strings.Join(bogus, ", "))
	}
	if r.LostDS() {
		add(problem.DSLost, r.Progress.Parent.ChangedAt, "", "the parent zone no longer has a DS record, so resolvers do not validate the zone")
	}
	if parent := r.Progress.Parent; parent.Error != "" && now.Sub(cmp.Or(parent.At, since)) > patience {
		add(problem.DSUnknown, cmp.Or(parent.At, since), "", "cannot look up the parent zone's DS records: %s", parent.Error)
	}
	return found
}

// keyNotice is how long before its expiry a TSIG key is reported, unless that is most of its life.
const keyNotice = 14 * 24 * time.Hour

func tsigProblems(r *zonedns.Row, now time.Time) (found []problem.Problem) {
	for _, k := range r.Access {
		if k.Expires.IsZero() {
			continue
		}
		since := k.Expires.Add(-min(keyNotice, k.Expires.Sub(k.Created.Time())/4))
		if now.Before(since) {
			continue
		}
		cause := "it expires at "
		if k.Expired(now) {
			cause = "it expired at "
		}
		found = append(found, problem.Problem{
			Object: problem.Object{Kind: problem.TSIGKey, Name: k.Name.String()}, Code: problem.TSIGKeyEnds, Since: since,
			Cause: cause + k.Expires.UTC().Format(time.RFC3339),
		})
	}
	return found
}

// aliasPatience is how long the nodes may take to report the target of a new alias.
const aliasPatience = 3 * time.Second

// transferProblems takes the live zone, which may be nil.
func transferProblems(r *zonedns.Row, z *zone.Zone, now time.Time) (found []problem.Problem) {
	for _, a := range r.Secondaries() {
		o := r.Progress.Secondaries[a]
		if o.Has(r.Head.Serial) || o.Error == "" && now.Sub(r.Progress.ChangedAt) <= patience {
			continue
		}
		found = append(found, problem.Problem{
			Object: problem.Object{Kind: problem.Secondary, Name: a.String()}, Code: problem.SecondaryBehind, Since: r.Progress.ChangedAt,
			Cause: fmt.Sprintf("it lacks serial %d: %s", r.Head.Serial, cmp.Or(o.Error, "it has not transferred the zone")),
		})
	}
	if z == nil || !r.Transferred() {
		return found
	}
	targets := map[zone.Name]bool{}
	var unresolved zone.Name
	for _, record := range z.Records {
		if record.Flattened(z.Name) && !record.Proxied {
			targets[record.Target()] = true
			if _, resolved := r.Head.Aliases[record.Target()]; !resolved {
				unresolved = record.Name
			}
		}
	}
	if len(targets) > zonedns.MaxAliases {
		found = append(found, problem.Problem{
			Object: problem.Object{Kind: problem.Secondary, Name: "servers"}, Code: problem.TooManyAliases, Since: r.Progress.ChangedAt,
			Cause: fmt.Sprintf("transfers fail, because the zone's aliases have %d targets and the limit is %d", len(targets), zonedns.MaxAliases),
		})
	} else if !unresolved.IsZero() && now.Sub(r.Progress.ChangedAt) > aliasPatience {
		found = append(found, problem.Problem{
			Object: problem.Object{Kind: problem.Secondary, Name: "servers"}, Code: problem.TransferBlocked, Since: r.Progress.ChangedAt,
			Cause: fmt.Sprintf("transfers fail, because no node has resolved the alias %s", unresolved),
		})
	}
	return found
}

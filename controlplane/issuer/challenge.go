package issuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/text/lazyregexp"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// deliveryTimeout is how long an attempt waits for nodes before it yields to other hosts.
	deliveryTimeout = 20 * time.Second
	// challengeLifetime is how long nodes serve a challenge that is never withdrawn.
	challengeLifetime = time.Hour
)

// keyAuthorization matches a token and a key thumbprint, both in base64url (RFC 8555 §8.1).
var keyAuthorization = lazyregexp.New(`^[\w-]{1,512}\.[\w-]{43}$`)

// authorize returns nil once the authorization is valid. Unless solve is set, it only reports an
// earlier failure.
func (a *attempt) authorize(ctx context.Context, url string, solve bool) error {
	authz, err := a.ca.GetAuthorization(ctx, a.account, url)
	if err != nil {
		return err
	}
	if authz.Status == acme.StatusPending {
		if !solve {
			return nil
		}
		if err := a.solve(ctx, authz); err != nil {
			return err
		}
	}
	shared, isShared := a.sharedChallenge(authz) // polling drops the key authorization
	authz, err = a.ca.PollAuthorization(ctx, a.account, authz)
	if isShared && authz.Status != acme.StatusPending {
		a.withdraw(shared.Value)
	}
	if err != nil && authz.Status != acme.StatusPending {
		return rejection{err}
	}
	if err == nil {
		a.authorized()
	}
	return err
}

func (a *attempt) authorized() {
	a.host.Refund()
	a.host.Order.Advance(certstate.Authorized, a.cfg.Now())
}

// solve publishes the challenge, waits for the nodes and starts the validation.
func (a *attempt) solve(ctx context.Context, authz acme.Authorization) error {
	i := slices.IndexFunc(authz.Challenges, func(c acme.Challenge) bool { return c.Type == a.challenge })
	if i < 0 {
		return rejection{fmt.Errorf("the CA does not offer the %s challenge for this name", a.challenge)}
	}
	c := authz.Challenges[i]
	if !keyAuthorization().MatchString(c.KeyAuthorization) {
		return rejection{errors.New("the CA returned a malformed challenge token")}
	}
	record := a.challengeRecord(map[string]string{managed.FieldType: c.Type, managed.FieldKeyAuthorization: c.KeyAuthorization})
	sequence, err := a.save(certstate.Change{Records: []seal.ManagedRecord{record}})
	if err != nil || c.Status != acme.StatusPending {
		return err
	}
	if err := a.awaitNodes(ctx, sequence); err != nil {
		return err
	}
	if err := a.share(ctx, authz); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	a.host.BeginValidation(a.cfg.Now())
	if _, err := a.save(certstate.Change{}); err != nil {
		return err
	}
	_, err = a.ca.InitiateChallenge(ctx, a.account, c)
	return err
}

// sharedChallenge returns the TXT value of an authorization, if other name servers may need it.
func (a *attempt) sharedChallenge(authz acme.Authorization) (_ zonedns.Challenge, ok bool) {
	i := slices.IndexFunc(authz.Challenges, func(c acme.Challenge) bool { return c.Type == zone.ChallengeDNS })
	name, err := challengeName(a.host.Name)
	if i < 0 || err != nil || a.challenge != zone.ChallengeDNS || a.cfg.NameServers == nil {
		return zonedns.Challenge{}, false
	}
	return zonedns.Challenge{Name: name, Value: authz.Challenges[i].DNS01KeyAuthorization(), Expires: a.cfg.Now().Add(challengeLifetime)}, true
}

func challengeName(host string) (zone.Name, error) {
	return zone.ParseName("_acme-challenge." + strings.TrimPrefix(host, "*."))
}

// share waits until every name server that answers has the challenge. The CA cannot query one that is
// down either.
func (a *attempt) share(ctx context.Context, authz acme.Authorization) error {
	c, ok := a.sharedChallenge(authz)
	if !ok {
		return nil
	}
	order := &a.host.Order
	order.SharedAt = cmp.Or(order.SharedAt, a.cfg.Now())
	order.ValidateBy = authz.Expires
	alias, lacking, err := a.cfg.NameServers.Share(ctx, a.host.Zone, c, a.deliveryTimeout())
	order.Alias = cmp.Or(alias, order.Alias)
	switch {
	case err == nil && len(lacking) == 0:
		return nil
	case a.mustHurry(a.cfg.Now()):
		a.cfg.Logger.Warn("validating although name servers may lack the ACME challenge", "host", a.host.Name, "servers", lacking, "error", err)
		return nil
	case err != nil:
		a.cfg.Logger.Warn("could not pass an ACME challenge to the name servers", "host", a.host.Name, "error", err)
		return fmt.Errorf("%w check, which could not be made", errServers)
	}
	return fmt.Errorf("%w %s to serve the challenge (a secondary without NOTIFY takes up to soa.refresh)", errServers, strings.Join(lacking, ", "))
}

func (a *attempt) withdraw(value string) {
	for _, id := range []zone.ID{a.host.Zone, a.host.Order.Alias} {
		if id != "" {
			_ = a.cfg.NameServers.Withdraw(a.storage, id, value) // otherwise it expires
		}
	}
}

// mustHurry reports whether the current certificate is in the last quarter of its lifetime. A
// validation that may fail is then better than a certain expiry.
func (a *attempt) mustHurry(now time.Time) bool {
	current := &a.host.Issued
	return current.Lifetime() > 0 && current.NotAfter.Sub(now) < current.Lifetime()/4
}

func (a *attempt) deliveryTimeout() time.Duration {
	if lifetime := a.host.Issued.Lifetime(); lifetime > 0 {
		return min(deliveryTimeout, lifetime/16)
	}
	return deliveryTimeout
}

func (a *attempt) challengeRecord(value map[string]string) seal.ManagedRecord {
	return seal.ManagedRecord{
		Kind: managed.KindChallenge, Zone: a.host.Zone, Name: a.host.Name, Expires: a.cfg.Now().Add(challengeLifetime), Value: value,
	}
}

// lagging is the error of an attempt that timed out while waiting for the named nodes.
type lagging struct {
	error
	names []string
}

func (l lagging) Unwrap() error { return l.error }

// awaitNodes waits until every node with a configuration reports that it serves the challenge. If the
// attempt must hurry, one node is enough after the timeout.
func (a *attempt) awaitNodes(ctx context.Context, sequence uint64) error {
	if a.isAPI(a.host.Key) {
		return nil
	}
	deadline := a.cfg.Now().Add(a.deliveryTimeout())
	for pause := 50 * time.Millisecond; wait.Sleep(ctx, pause); pause = min(pause*3/2, time.Second) {
		nodes, nodesErr := a.cfg.Fleet.Nodes(a.storage)
		served, err := a.cfg.Store.ServedChallenges(a.storage)
		if err = errors.Join(nodesErr, err); err != nil {
			a.stop(err)
			return err
		}
		nodes = slices.DeleteFunc(nodes, func(n certstate.Node) bool { return n.Empty && !slices.Contains(served[n.ID], sequence) })
		var missing []string
		for _, n := range nodes {
			if !slices.Contains(served[n.ID], sequence) {
				missing = append(missing, n.Name)
			}
		}
		if len(nodes) > 0 && len(missing) == 0 {
			return nil
		}
		if a.cfg.Now().After(deadline) {
			names := missing[:min(len(missing), 10)]
			a.cfg.Logger.Warn("nodes do not serve an ACME challenge yet", "host", a.host.Name, "nodes", names)
			if a.mustHurry(deadline) && len(missing) < len(nodes) {
				return nil
			}
			// Tenants can read the message, so it does not name the nodes.
			return lagging{fmt.Errorf("%w for %d of %d active nodes to serve the challenge", errWaiting, len(missing), len(nodes)), names}
		}
	}
	return ctx.Err()
}

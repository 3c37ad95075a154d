package issuer

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/guardyn-edge/guardyn/internal/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/protocol/managed"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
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
var keyAuthorization = regexp.MustCompile(`^[\w-]{1,512}\.[\w-]{43}$`)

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
		_ = a.cfg.Secondaries.Withdraw(a.storage, a.host.Zone, shared) // otherwise it expires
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
	if !keyAuthorization.MatchString(c.KeyAuthorization) {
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
	a.share(ctx, authz)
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

// sharedChallenge returns the TXT value of an authorization, if secondaries may need it.
func (a *attempt) sharedChallenge(authz acme.Authorization) (_ zonedns.Challenge, ok bool) {
	i := slices.IndexFunc(authz.Challenges, func(c acme.Challenge) bool { return c.Type == zone.ChallengeDNS })
	name, err := zone.ParseName("_acme-challenge." + strings.TrimPrefix(a.host.Name, "*."))
	if i < 0 || err != nil || a.challenge != zone.ChallengeDNS || a.cfg.Secondaries == nil {
		return zonedns.Challenge{}, false
	}
	return zonedns.Challenge{Name: name, Value: authz.Challenges[i].DNS01KeyAuthorization(), Expires: a.cfg.Now().Add(challengeLifetime)}, true
}

// share waits for the zone's secondaries to serve the challenge. Validation goes ahead without them
// after a timeout, because the CA cannot query a secondary that is down either.
func (a *attempt) share(ctx context.Context, authz acme.Authorization) {
	if c, ok := a.sharedChallenge(authz); ok {
		if lagging, err := a.cfg.Secondaries.Share(ctx, a.host.Zone, c, a.deliveryTimeout()); err != nil || len(lagging) > 0 {
			a.cfg.Logger.Warn("secondaries may not serve an ACME challenge", "host", a.host.Name, "secondaries", lagging, "error", err)
		}
	}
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

// awaitNodes waits until every node with a configuration reports that it serves the challenge. In the
// last quarter of a certificate's lifetime, one node is enough after the timeout: a validation that
// may fail is better than a certain expiry.
func (a *attempt) awaitNodes(ctx context.Context, sequence uint64) error {
	if a.isAPI(a.host.Key) {
		return nil
	}
	deadline, current := a.cfg.Now().Add(a.deliveryTimeout()), &a.host.Issued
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
			if current.Lifetime() > 0 && current.NotAfter.Sub(deadline) < current.Lifetime()/4 && len(missing) < len(nodes) {
				return nil
			}
			// Tenants can read the message, so it does not name the nodes.
			return lagging{fmt.Errorf("%w for %d of %d active nodes to serve the challenge", errWaiting, len(missing), len(nodes)), names}
		}
	}
	return ctx.Err()
}

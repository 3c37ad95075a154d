package issuer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"filippo.io/age"
	"github.com/mholt/acmez/v3/acme"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// attemptTimeout limits one attempt. The next one continues with the same order.
	attemptTimeout = 3 * time.Minute
	// orderTimeout limits the part of an attempt that has an order, so that a stuck one frees its slot.
	orderTimeout = time.Minute
)

// attempt is one try at obtaining a host's certificate or renewal information.
type attempt struct {
	*term
	host      certstate.Host
	challenge string
	target    certstate.Target
	sealTo    age.Recipient
	account   acme.Account
	last      lastResponse
	// storage is the term's context. Database calls use it, so that the attempt's timeouts cannot fail them.
	storage context.Context
}

// run stores the attempt's result unless ctx is done. Cancelling only work interrupts the attempt.
func (a *attempt) run(ctx, work context.Context) {
	a.storage = ctx
	a.target, a.sealTo = a.targetOf(a.host.Key)
	work, cancel := context.WithTimeout(context.WithValue(work, lastResponseKey{}, &a.last), attemptTimeout)
	defer cancel()
	if !a.host.NeedsOrder(a.target, a.cfg.Now()) {
		a.checkRenewalInfo(work)
		_, _ = a.save(certstate.Change{})
		return
	}
	certstate.ForgetOtherCA(&a.host, a.target)
	certificate, err := a.obtain(work)
	if ctx.Err() != nil {
		return
	}
	var change certstate.Change
	hadOrder := a.host.Order.URL != ""
	if err != nil {
		a.recordFailure(err)
	} else {
		a.host.Order, a.host.Retry, a.host.Reach, a.host.Forced = certstate.Order{}, certstate.Retry{}, certstate.Reach{}, false
		change = certstate.Change{Records: []seal.ManagedRecord{certificate}, ClearRequest: true}
	}
	if hadOrder && a.host.Order.URL == "" {
		change.Records = append(change.Records, a.challengeRecord(nil))
	}
	if _, saveErr := a.save(change); saveErr == nil && err == nil {
		a.issued.Add(1)
		a.cfg.Logger.Info("certificate issued", "host", a.host.Name, "not_after", a.host.Issued.NotAfter, "renew_at", a.host.Issued.RenewAt)
	}
}

// save stores the host together with c. An error ends the term.
func (a *attempt) save(c certstate.Change) (sequence uint64, err error) {
	a.host.UpdatedAt = a.cfg.Now()
	if a.isAPI(a.host.Key) {
		storeInline(&a.host, c.Records)
		c.Records = nil
	}
	c.Host = a.host
	if sequence, err = a.cfg.Store.Save(a.storage, a.holder, c); err != nil {
		a.stop(err)
	}
	return sequence, err
}

// obtain resumes the stored order, or places a new one.
func (a *attempt) obtain(ctx context.Context) (none seal.ManagedRecord, err error) {
	o := &a.host.Order
	if o.URL != "" && o.Since.IsZero() {
		o.Since = a.cfg.Now()
	}
	if err := a.checkNodes(); err != nil {
		return none, err
	}
	if a.account, err = a.ca.account(ctx); err != nil {
		return none, err
	}
	a.host.DiscardExpiringOrder(a.cfg.Now())
	order := acme.Order{Location: o.URL}
	if o.URL == "" || o.Account != a.account.Location || o.Recipient != a.target.Recipient {
		if order, err = a.placeOrder(ctx); err != nil {
			return none, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, min(orderTimeout, a.host.Patience()))
	defer cancel()
	certificate, err := a.advance(ctx, order)
	_, final := errors.AsType[rejection](err)
	hasOwnCause := final || errors.Is(err, errServers)
	if err != nil && !hasOwnCause && ctx.Err() != nil {
		err = errProcessing
	}
	return certificate, err
}

// advance continues the order from whatever status it has at the CA.
func (a *attempt) advance(ctx context.Context, order acme.Order) (none seal.ManagedRecord, err error) {
	if order.Status == "" {
		order, err = a.ca.GetOrder(ctx, a.account, order)
	}
	if err == nil {
		a.outage.Store(0)
	}
	if err == nil && (order.Status == acme.StatusPending || order.Status == acme.StatusInvalid) {
		// The authorization of an invalid order has the reason.
		for _, url := range order.Authorizations {
			if err := a.authorize(ctx, url, order.Status == acme.StatusPending); err != nil {
				return none, err
			}
		}
		order, err = a.ca.GetOrder(ctx, a.account, order)
	}
	if err == nil && order.Status != acme.StatusPending && order.Status != acme.StatusInvalid {
		a.authorized()
	}
	if err == nil && order.Status == acme.StatusReady {
		order, err = a.ca.FinalizeOrder(ctx, a.account, order, a.host.Order.CSR)
	}
	switch {
	case order.Status == acme.StatusInvalid && order.Error != nil:
		return none, rejection{*order.Error}
	case err != nil && order.Status != acme.StatusInvalid:
		return none, err
	case order.Status == acme.StatusValid:
		a.host.Order.Advance(certstate.Signed, a.cfg.Now())
		return a.download(ctx, order.Certificate)
	case order.Status == acme.StatusPending, order.Status == acme.StatusProcessing:
		return none, errProcessing
	}
	return none, rejection{fmt.Errorf("the CA reports that the order is %s", order.Status)}
}

// checkNodes prevents orders for certificates that no node could serve.
func (a *attempt) checkNodes() error {
	if a.isAPI(a.host.Key) {
		return nil
	}
	nodes, err := a.cfg.Fleet.Nodes(a.storage)
	if err != nil {
		a.stop(err)
		return err
	}
	if !slices.ContainsFunc(nodes, func(n certstate.Node) bool { return slices.Contains(n.Recipients, a.cfg.Recipient) }) {
		return fmt.Errorf("%w for an active node with the identity of %s in GUARDYN_SECRET_IDENTITIES", errWaiting, a.cfg.Recipient)
	}
	if a.challenge == zone.ChallengeDNS && certstate.DNSOff(nodes) {
		return fmt.Errorf("%w for a node that serves DNS", errWaiting)
	}
	return nil
}

// maxPlacingTurn is how long one request for a new order makes the others wait.
const maxPlacingTurn = 2 * time.Second

// newOrder sends one request at a time, unless the CA is slow. Concurrent ones can deadlock Pebble.
func (a *attempt) newOrder(ctx context.Context, request acme.Order) (acme.Order, error) {
	select {
	case a.placing <- struct{}{}:
	case <-ctx.Done():
		return acme.Order{}, ctx.Err()
	}
	done := sync.OnceFunc(func() { <-a.placing })
	defer done()
	defer time.AfterFunc(maxPlacingTurn, done).Stop()
	return a.ca.NewOrder(ctx, a.account, request)
}

// placeOrder places and stores a new order.
func (a *attempt) placeOrder(ctx context.Context) (acme.Order, error) {
	directory, err := a.ca.GetDirectory(ctx)
	if err != nil {
		return acme.Order{}, err
	}
	a.ca.reportIdentities(directory.Meta)
	if err := a.ca.checkProfile(directory.Meta); err != nil {
		return acme.Order{}, err
	}
	h := &a.host
	csr, sealedKey, err := newKey(h.Name, a.sealTo)
	if err != nil {
		return acme.Order{}, err
	}
	request := acme.Order{Identifiers: []acme.Identifier{{Type: "dns", Value: h.Name}}, Profile: a.cfg.Profile}
	if h.Issued.Account == a.account.Location && !h.Issued.WindowEnd.IsZero() {
		request.Replaces, _ = acme.ARIUniqueIdentifier(ariSubject(&h.Issued)) // optional
	}
	order, err := a.newOrder(ctx, request)
	if problem := problemType(err); request.Replaces != "" && problem != "" && problem != acme.ProblemTypeRateLimited {
		request.Replaces = "" // an order lost in a crash or restore may have replaced the certificate
		order, err = a.newOrder(ctx, request)
	}
	if err == nil && order.Location != "" && order.Location == h.Retry.Discarded {
		// Some CAs return an unfinished order again. It ends with its authorizations (RFC 8555 §7.1.6).
		for _, url := range order.Authorizations {
			_, _ = a.ca.DeactivateAuthorization(ctx, a.account, url) // otherwise the order gets more time
		}
		order, err = a.newOrder(ctx, request)
	}
	if err != nil {
		return order, err
	}
	if order.Location == "" {
		return order, rejection{errors.New("the CA returned an order without a URL")}
	}
	h.Order = certstate.Order{
		URL: order.Location, Account: a.account.Location, Recipient: a.target.Recipient, CSR: csr, SealedKey: sealedKey, Since: a.cfg.Now(),
		SharedAt: h.Order.SharedAt,
	}
	_, err = a.save(certstate.Change{})
	return order, err
}

// download fetches and checks the certificate, and makes it the host's current one.
func (a *attempt) download(ctx context.Context, url string) (none seal.ManagedRecord, err error) {
	chains, err := a.ca.GetCertificateChain(ctx, a.account, url)
	if err != nil {
		return none, err
	}
	a.last = lastResponse{} // its Retry-After may be that of an ARI query
	h, now := &a.host, a.cfg.Now()
	chain, leaf, err := checkChain(chains[0].ChainPEM, h, now)
	if err != nil {
		return none, rejection{fmt.Errorf("the CA returned an unusable certificate: %w", err)}
	}
	if now.Before(leaf.NotBefore) {
		return none, fmt.Errorf("%w for the new certificate to become valid at %s", errWaiting, leaf.NotBefore.Format(time.RFC3339))
	}
	h.Issued = certstate.Issued{
		Target: a.target, Account: a.account.Location, Issuer: safetext.OneLine(leaf.Issuer.String(), maxErrorText),
		Serial: leaf.SerialNumber.Bytes(), AuthorityKeyID: leaf.AuthorityKeyId, At: now, NotBefore: leaf.NotBefore, NotAfter: leaf.NotAfter,
	}
	scheduleRenewal(&h.Issued, chains[0].RenewalInfo, now)
	return seal.ManagedRecord{
		Kind: managed.KindCertificate, Zone: h.Zone, Name: h.Name, Expires: leaf.NotAfter.Add(retention),
		Value: map[string]string{managed.FieldChain: chain, managed.FieldSealedKey: h.Order.SealedKey},
	}, nil
}

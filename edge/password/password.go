// Package password checks passwords against their hashes. It remembers the results, and limits
// new checks to a fraction of one processor, which workspaces, sites and clients share in turn.
package password

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"net/http"
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// Errors of [Checker.Check].
var (
	ErrWrong = errors.New("the user name or password is wrong")
	ErrBusy  = errors.New("too many passwords are waiting to be checked")
)

const (
	// MaxWait limits the time that a check waits for its turn.
	MaxWait = 10 * time.Second
	// maxClientChecks allows for a browser that loads a page's resources at once.
	maxClientChecks = 128
	maxSiteChecks   = 1024
)

// After a check, the next one waits for this multiple of the time that it took.
const restAfterCorrect, restAfterWrong = 1, 3

// maxRest keeps a check that was slow because the machine was busy from delaying the next ones.
const maxRest = 2 * time.Second

// Checker is safe for concurrent use. The zero value is not usable.
type Checker struct {
	compare func(hash, password []byte) error
	secret  [16]byte
	// A check takes its client's turn, then its site's, and then the processor. The sites with many
	// wrong passwords first compete for suspects, so that together they count as one. However many are
	// flooded, a user of another site thus waits for one wrong check and its rest, and for the
	// sites that are not yet suspects or have been forgotten.
	clients   turns[siteClient]
	sites     turns[string]
	suspects  *fair.Turns[fair.Owner]
	processor *fair.Turns[fair.Owner]
	failures  failures

	// These are separate, so that a flood of wrong passwords displaces no correct one.
	correct, wrong memory
}

type fingerprint [sha256.Size]byte

type siteClient struct {
	site    string
	network netip.Prefix
}

// NewChecker returns a Checker that remembers nothing yet.
func NewChecker() *Checker {
	c := &Checker{compare: Compare, processor: fair.NewTurns[fair.Owner](1)}
	c.suspects = fair.NewTurns[fair.Owner](1)
	rand.Read(c.secret[:])
	return c
}

// Attempt is a password that a client sent to a site.
type Attempt struct {
	Owner  fair.Owner
	Site   string
	Client netip.Addr
	Hash   string
	// Authorization is the value of that request header. It is decoded only for a check.
	Authorization string
}

// Check returns nil, ErrWrong or ErrBusy. Only a client that has sent the same password before
// skips the queue. Otherwise a guess could be tested by whether it is answered at once, which is
// also why a check cannot be cancelled.
func (c *Checker) Check(a Attempt) error {
	network := networkOf(a.Client)
	own := c.fingerprint(&a, network.Addr())
	if c.correct.remembers(own) {
		return nil
	}
	// A program that repeats an outdated password would otherwise fill the queue of its whole office.
	if c.wrong.remembers(own) {
		return ErrWrong
	}
	deadline, cancel := context.WithTimeout(context.Background(), MaxWait)
	defer cancel()
	release, ok := c.clients.take(siteClient{a.Site, network}, maxClientChecks, deadline.Done())
	if !ok {
		return ErrBusy
	}
	defer release()
	if c.wrong.remembers(own) { // it was checked while this attempt waited
		return ErrWrong
	}
	shared := c.fingerprint(&a, netip.Addr{})
	if !c.correct.remembers(shared) {
		err := c.verify(&a, deadline.Done())
		if errors.Is(err, ErrWrong) {
			c.wrong.remember(own)
		}
		if err != nil {
			return err
		}
		c.correct.remember(shared)
	}
	c.correct.remember(own)
	return nil
}

// verify hashes the password when it is the site's turn.
func (c *Checker) verify(a *Attempt, deadline <-chan struct{}) error {
	_, password, ok := (&http.Request{Header: http.Header{"Authorization": {a.Authorization}}}).BasicAuth()
	if !ok {
		return ErrWrong
	}
	releaseSite, ok := c.sites.take(a.Site, maxSiteChecks, deadline)
	if !ok {
		return ErrBusy
	}
	defer releaseSite()
	release, ok := c.takeProcessor(a, deadline)
	if !ok {
		return ErrBusy
	}
	start := time.Now()
	if c.compare([]byte(a.Hash), []byte(password)) != nil {
		time.AfterFunc(min(restAfterWrong*time.Since(start), maxRest), release)
		c.failures.add(a.Site)
		return ErrWrong
	}
	time.AfterFunc(min(restAfterCorrect*time.Since(start), maxRest), release)
	return nil
}

func (c *Checker) takeProcessor(a *Attempt, deadline <-chan struct{}) (release func(), ok bool) {
	if !c.failures.many(a.Site) {
		return c.processor.Release, c.processor.Acquire(a.Owner, deadline)
	}
	if !c.suspects.Acquire(a.Owner, deadline) {
		return nil, false
	}
	if !c.processor.Acquire(a.Owner, deadline) {
		c.suspects.Release()
		return nil, false
	}
	return func() {
		c.processor.Release()
		c.suspects.Release()
	}, true
}

// networkOf treats an IPv6 /64 as one client.
func networkOf(client netip.Addr) netip.Prefix {
	network, _ := client.Prefix(min(client.BitLen(), 64))
	return network
}

// fingerprint identifies an attempt without keeping its password. client is zero for any client.
func (c *Checker) fingerprint(a *Attempt, client netip.Addr) fingerprint {
	address := client.As16()
	b := append(make([]byte, 0, 256), c.secret[:]...)
	b = append(append(b, address[:]...), byte(client.BitLen()), byte(len(a.Hash)))
	return sha256.Sum256(append(append(b, a.Hash...), a.Authorization...))
}

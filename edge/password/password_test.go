package password

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// cost is the time of one check with the simulated hash function.
const cost = 100 * time.Millisecond

// simulated returns a Checker for which a hash is the password itself, and its count of checks.
func simulated() (*Checker, *atomic.Int64) {
	c, checks := NewChecker(), new(atomic.Int64)
	c.compare = func(hash, password []byte) error {
		checks.Add(1)
		time.Sleep(cost)
		if string(hash) != string(password) {
			return bcrypt.ErrMismatchedHashAndPassword
		}
		return nil
	}
	return c, checks
}

func basic(password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte("ann:"+password))
}

func attempt(site string, client int, password string) Attempt {
	return Attempt{Site: site, Client: netip.AddrFrom4([4]byte{198, 18, byte(client >> 8), byte(client)}), Hash: "right " + site, Authorization: basic(password)}
}

func TestHashesOfOtherPrograms(t *testing.T) {
	// Made by libxcrypt, with the prefix that htpasswd -B writes.
	const hash = "$2y$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"
	c := NewChecker()
	if err := c.Check(Attempt{Hash: hash, Authorization: basic("U*U")}); err != nil {
		t.Errorf("the right password: %v", err)
	}
	if err := c.Check(Attempt{Hash: hash, Authorization: basic("U*U*")}); err != ErrWrong {
		t.Errorf("a wrong password: %v", err)
	}
	if err := bcrypt.CompareHashAndPassword([]byte(Decoy(map[string]string{"ann": hash})), []byte("U*U")); !errors.Is(err, bcrypt.ErrMismatchedHashAndPassword) {
		t.Errorf("an unknown user is refused without the work of a check: %v", err)
	}
}

func TestCorrectPasswordIsCheckedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, checks := simulated()
		var browser sync.WaitGroup
		for range 100 {
			browser.Go(func() {
				if err := c.Check(attempt("a", 1, "right a")); err != nil {
					t.Error(err)
				}
			})
		}
		browser.Wait()
		if err := c.Check(attempt("a", 2, "right a")); err != nil || checks.Load() != 1 {
			t.Errorf("another client: got %v after %d checks", err, checks.Load())
		}
		if err := c.Check(attempt("b", 1, "right a")); err != ErrWrong {
			t.Errorf("another hash: got %v", err)
		}
	})
}

// flood sends wrong passwords to site "a" from 2,000 connections until the test ends.
func flood(t *testing.T, c *Checker, clients int) {
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	for i := range 2000 {
		all.Go(func() {
			for n := 0; t.Context().Err() == nil; n++ {
				if c.Check(attempt("a", 1000+i%clients, fmt.Sprint(i, n))) == nil {
					t.Error("a wrong password was accepted")
				}
				time.Sleep(5 * time.Second)
			}
		})
	}
}

func TestWrongPasswordsLeaveTheProcessorToOthers(t *testing.T) {
	for _, clients := range []int{1, 2000} {
		synctest.Test(t, func(t *testing.T) {
			c, checks := simulated()
			if err := c.Check(attempt("a", 1, "right a")); err != nil {
				t.Fatal(err)
			}
			flood(t, c, clients)
			time.Sleep(time.Minute)
			if busy := time.Duration(checks.Load()) * cost; busy > time.Minute/4+2*cost {
				t.Errorf("%d clients: checks took %s of a minute", clients, busy)
			}
			within := func(who string, a Attempt, limit time.Duration) {
				start := time.Now()
				if err := c.Check(a); err != nil || time.Since(start) > limit {
					t.Errorf("%d clients: %s got %v after %s", clients, who, err, time.Since(start))
				}
			}
			within("a signed-in user", attempt("a", 1, "right a"), 0)
			within("that user at a new address", attempt("a", 2, "right a"), 0)
			within("a user of another site", attempt("b", 3, "right b"), time.Second)
			if clients == 1 {
				within("another user of the site", Attempt{Site: "a", Hash: "own", Authorization: basic("own")}, 2*time.Second)
			}
		})
	}
}

func TestGuessesCannotSkipTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := simulated()
		if err := c.Check(attempt("a", 1, "right a")); err != nil {
			t.Fatal(err)
		}
		flood(t, c, 1)
		synctest.Wait()
		if err := c.Check(attempt("a", 1000, "right a")); err != ErrBusy {
			t.Errorf("a lucky guess from a flooding client: got %v", err)
		}
	})
}

func TestMemoryIsBounded(t *testing.T) {
	var c memory
	used := fingerprint{0: 1, 31: 1}
	c.remember(used)
	for i := range 3 * maxRemembered {
		if c.remember(fingerprint{byte(i), byte(i >> 8), byte(i >> 16)}); i%1000 == 0 && !c.remembers(used) {
			t.Fatal("a password in use was forgotten")
		}
	}
	if n := len(c.recent) + len(c.older); n > 2*maxRemembered {
		t.Errorf("%d passwords are remembered", n)
	}
}

func TestWorkspacesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := simulated()
		var all sync.WaitGroup
		defer all.Wait()
		for i := range 200 {
			all.Go(func() {
				a := attempt(fmt.Sprint("site", i), i, "wrong")
				a.Owner = fair.ZoneOwner("alpha")
				_ = c.Check(a)
			})
		}
		synctest.Wait()
		start := time.Now()
		if err := c.Check(attempt("b", 1, "right b")); err != nil || time.Since(start) > time.Second {
			t.Errorf("beside 200 sites of one owner, another got %v after %s", err, time.Since(start))
		}
	})
}

// With Caddy's hashes, only three wrong checks fit into MaxWait.
func TestFloodedSitesCannotStarveAnother(t *testing.T) {
	const slowCost = time.Second
	for _, sites := range []int{1, 20} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := simulated()
			fast := c.compare
			c.compare = func(hash, password []byte) error {
				time.Sleep(slowCost - cost)
				return fast(hash, password)
			}
			// Old typing errors must not count against the first user's site.
			for mistake := range toleratedFailures + 1 {
				_ = c.Check(attempt("other0", 1, fmt.Sprint(mistake)))
			}
			time.Sleep(forgetFailures)
			var all sync.WaitGroup
			t.Cleanup(all.Wait)
			for client := range 100 {
				all.Go(func() {
					for guess := 0; t.Context().Err() == nil; guess++ {
						_ = c.Check(attempt(fmt.Sprint("flooded", client%sites), client, fmt.Sprint(guess)))
					}
				})
			}
			// By then each flooded site is a suspect. After forgetFailures, one whose guesses have all
			// timed out would be forgotten, and get three more checks.
			time.Sleep(forgetFailures - 2*time.Minute)
			for user := range 5 {
				time.Sleep(time.Duration(user) * time.Second)
				own := fmt.Sprint("password", user)
				for _, try := range []struct {
					password string
					want     error
				}{{"mistyped", ErrWrong}, {own, nil}} {
					start := time.Now()
					err := c.Check(Attempt{Site: fmt.Sprint("other", user), Hash: own, Authorization: basic(try.password)})
					if took := time.Since(start); err != try.want || took > 2*(slowCost+maxRest) {
						t.Errorf("beside %d flooded sites, %s got %v after %s", sites, try.password, err, took)
					}
				}
			}
		})
	}
}

func TestAnOutdatedPasswordDoesNotLockOutItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, checks := simulated()
		fast := c.compare
		c.compare = func(hash, password []byte) error {
			time.Sleep(1300*time.Millisecond - cost)
			return fast(hash, password)
		}
		var all sync.WaitGroup
		send := func(a Attempt, want error) {
			all.Go(func() {
				if err := c.Check(a); err != want {
					t.Errorf("hash %q: got %v, want %v", a.Hash, err, want)
				}
			})
		}
		outdated := attempt("a", 1, "outdated")
		for i := range 50 {
			send(outdated, ErrWrong)
			send(outdated, ErrWrong)
			if i%10 == 9 {
				colleague := attempt("a", 1, fmt.Sprint(i))
				colleague.Hash = fmt.Sprint(i)
				send(colleague, nil)
			}
			time.Sleep(2 * time.Second)
		}
		all.Wait()
		if got := checks.Load(); got != 6 {
			t.Errorf("six passwords took %d checks", got)
		}
		outdated.Hash = "outdated"
		if err := c.Check(outdated); err != nil {
			t.Errorf("after the password was restored: %v", err)
		}
	})
}

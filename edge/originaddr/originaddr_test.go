package originaddr

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
)

// hosts is a Resolver. Each name has a list of addresses, "fail" or "hang".
type hosts struct {
	mu      sync.Mutex
	names   map[string]string
	queries []string
}

func (h *hosts) set(name, value string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.names[name] = value
}

func (h *hosts) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.queries)
}

func (h *hosts) LookupNetIP(ctx context.Context, _, host string) (addrs []netip.Addr, _ error) {
	h.mu.Lock()
	h.queries = append(h.queries, host)
	value := h.names[host]
	h.mu.Unlock()
	switch value {
	case "":
		return nil, &net.DNSError{Err: "no such host", IsNotFound: true}
	case "hang":
		<-ctx.Done()
		fallthrough
	case "fail":
		return nil, &net.DNSError{Err: "server misbehaving"}
	}
	for text := range strings.FieldsSeq(value) {
		addrs = append(addrs, netip.MustParseAddr(text))
	}
	return addrs, nil
}

func find(t *testing.T, table *Table, address string) (*Set, error) {
	s, ready, err := table.Find("origin", address)
	if err == nil && !ready {
		err = s.Await(t.Context())
	}
	return s, err
}

// follow returns the table and resolver of a name "app" with the given addresses.
func follow(t *testing.T, addresses string) (*Table, *hosts) {
	h := &hosts{names: map[string]string{"app": addresses}}
	table := NewTable(h, nil)
	t.Cleanup(table.Close)
	return table, h
}

func expectAddresses(t *testing.T, table *Table, want string) {
	t.Helper()
	s, err := find(t, table, "app:80")
	got := fmt.Sprint(s.Addresses())
	if err != nil {
		got = err.Error()
	}
	if !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestIsName(t *testing.T) {
	for address, want := range map[string]bool{
		"192.0.2.1:80": false, "[2001:db8::1]:80": false, "nas:80": true, "1.2.3.example:80": true, "1.2.3:80": true, "localhost:80": true,
		"unix:/run/app.sock": false, "unix:80": true,
	} {
		if IsName(address) != want {
			t.Errorf("IsName(%q) is %v", address, !want)
		}
	}
}

func TestDialChoosesNamesAndAddresses(t *testing.T) {
	v4, v6 := netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")
	both := []netip.Prefix{v4, v6}
	names := map[string]string{
		"nas": "192.0.2.1", "app.example.com.": "192.0.2.2", "app.namespace": "192.0.2.3", "down.example.": "fail",
		"down.example": "192.0.2.4", "mixed": "10.0.0.1 192.0.2.5", "inside": "10.0.0.1",
		"web.team.svc.": "fail", "web.team.svc": "192.0.2.6",
	}
	for _, tc := range []struct {
		name, address         string
		allowed               []netip.Prefix
		refusing              string
		queries, tried, fails string
	}{
		{"short name", "nas:80", nil, "", "nas", "192.0.2.1:80", ""},
		{"qualified name", "app.example.com:80", nil, "", "app.example.com.", "192.0.2.2:80", ""},
		{"service name", "app.namespace:80", nil, "", "app.namespace. app.namespace", "192.0.2.3:80", ""},
		{"service without outside DNS", "web.team.svc:80", nil, "", "web.team.svc", "192.0.2.6:80", ""},
		{"resolver down", "down.example:80", nil, "", "down.example.", "", "misbehaving"},
		{"origin down", "app.example.com:80", nil, "192.0.2.2:80", "app.example.com.", "192.0.2.2:80", "refused"},
		{"final dot", "app.namespace.:80", nil, "", "app.namespace.", "", "no such host"},
		{"one address not allowed", "mixed:80", nil, "192.0.2.5:80", "mixed", "192.0.2.5:80", "connection refused"},
		{"no address allowed", "inside:80", nil, "", "inside", "10.0.0.1:80", "it is private"},
		{"localhost on IPv4", "localhost:80", both, "", "", "127.0.0.1:80", ""},
		{"localhost on IPv6", "localhost:80", both, "127.0.0.1:80", "", "127.0.0.1:80 [::1]:80", ""},
		{"only IPv6 allowed", "localhost:80", []netip.Prefix{v6}, "", "", "[::1]:80", ""},
		{"only IPv4 allowed", "localhost:80", []netip.Prefix{v4}, "127.0.0.1:80", "", "127.0.0.1:80", "::1 was not tried"},
		{"localhost not allowed", "localhost:80", nil, "", "", "127.0.0.1:80", "it is loopback"},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := &hosts{names: names}
			table := NewTable(h, tc.allowed)
			defer table.Close()
			var tried []string
			s, err := find(t, table, tc.address)
			if err == nil {
				_, _, err = s.Dial(t.Context(), nil, netip.Addr{}, nil, func(_ context.Context, address string) (net.Conn, error) {
					if tried = append(tried, address); address == tc.refusing {
						return nil, syscall.ECONNREFUSED
					}
					return nil, originguard.Control(tc.allowed)("tcp", address, nil)
				})
			}
			if strings.Join(h.queries, " ") != tc.queries || strings.Join(tried, " ") != tc.tried {
				t.Errorf("%s: looked up %q and tried %q", tc.name, h.queries, tried)
			}
			if (err == nil) != (tc.fails == "") || err != nil && !strings.Contains(err.Error(), tc.fails) {
				t.Errorf("%s: got error %v, want %q", tc.name, err, tc.fails)
			}
		})
	}
}

func TestDialOvertakesAFamilyThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, _ := follow(t, "2001:db8::1 2001:db8::2 2001:db8::3 192.0.2.1")
		s, _ := find(t, table, "app:80")
		first, start := s.Pick(netip.Addr{}, nil), time.Now()
		_, got, err := s.Dial(t.Context(), first, netip.Addr{}, nil, func(ctx context.Context, address string) (net.Conn, error) {
			if strings.HasPrefix(address, "[") {
				<-ctx.Done()
			}
			return nil, ctx.Err()
		})
		if err != nil || !first.Addr().Is6() || !got.Addr().Is4() || time.Since(start) != attemptDelay {
			t.Errorf("began with %v, and got %v, %v after %s", first, got, err, time.Since(start))
		}
		for range 4 {
			if s.Pick(netip.Addr{}, nil) == first {
				t.Error("the address that hung is still picked")
			}
		}
	})
}

// dialApp returns the address that a connection to "app" reaches after delay, or the error.
func dialApp(ctx context.Context, s *Set, delay time.Duration) string {
	_, got, err := s.Dial(ctx, s.Pick(netip.Addr{}, nil), netip.Addr{}, nil, func(context.Context, string) (net.Conn, error) {
		if delay > 0 {
			<-time.After(delay)
		}
		conn, _ := net.Pipe()
		return conn, nil
	})
	if err != nil {
		return err.Error()
	}
	return got.Addr().String()
}

func TestConnectionsShareANewLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, h := follow(t, "192.0.2.1")
		s, _ := find(t, table, "app:80")
		for _, step := range []struct{ answer, want string }{
			{"192.0.2.2", "192.0.2.2"}, {"fail", "192.0.2.2"}, {"192.0.2.3", "192.0.2.3"}, {"", "no such host"}, {"fail", "misbehaving"},
		} {
			time.Sleep(minLookupGap)
			h.set("app", step.answer)
			before := h.count()
			var all sync.WaitGroup
			for range 20 {
				all.Go(func() {
					if got := dialApp(t.Context(), s, 0); !strings.Contains(got, step.want) {
						t.Errorf("after the answer %q: got %s, want %s", step.answer, got, step.want)
					}
				})
			}
			all.Wait()
			want := 1
			if step.answer == "" {
				want = 2 // "not found" is confirmed
			}
			if lookups := h.count() - before; lookups != want {
				t.Errorf("20 connections made %d lookups", lookups)
			}
		}
	})
}

func TestAResolverThatHangsDelaysConnectionsOnce(t *testing.T) {
	for _, timeout := range []time.Duration{100 * time.Millisecond, 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			table, h := follow(t, "192.0.2.1")
			s, _ := find(t, table, "app:80")
			h.set("app", "hang")
			var waited time.Duration
			for range 100 {
				time.Sleep(time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				start := time.Now()
				if got := dialApp(ctx, s, 0); got != "192.0.2.1" || ctx.Err() != nil {
					t.Errorf("got %s, %v", got, ctx.Err())
				}
				waited += time.Since(start)
				cancel()
			}
			if waited > confirmWait {
				t.Errorf("100 connections waited %s", waited)
			}
		})
	}
}

func TestASlowConnectionIsDroppedIfTheNameHasLostItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, h := follow(t, "192.0.2.1")
		s, _ := find(t, table, "app:80")
		time.AfterFunc(990*time.Millisecond, func() { h.set("app", "192.0.2.2") })
		if got := dialApp(t.Context(), s, time.Second); got != "192.0.2.2" {
			t.Errorf("got %s", got)
		}
	})
}

// The address of a stopped container drops packets, until another container accepts the connection.
func TestAnAddressThatHangsNeedsANewAnswer(t *testing.T) {
	for answer, accepted := range map[string]bool{"192.0.2.1": true, "fail": false, "hang": false} {
		synctest.Test(t, func(t *testing.T) {
			table, h := follow(t, "192.0.2.1")
			s, _ := find(t, table, "app:80")
			h.set("app", answer)
			slow := make(chan string)
			go func() { slow <- dialApp(t.Context(), s, 2*time.Second) }()
			time.Sleep(time.Second)
			fast := dialApp(t.Context(), s, 0)
			for _, got := range []string{fast, <-slow} {
				if (got == "192.0.2.1") != accepted {
					t.Errorf("with the answer %q: got %s", answer, got)
				}
			}
		})
	}
}

func TestANameThatReturnsKeepsItsAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, h := follow(t, "192.0.2.1")
		s, _ := find(t, table, "app:80")
		a := s.Addresses()[0]
		for _, answer := range []string{"", "192.0.2.1", "", "192.0.2.1"} {
			h.set("app", answer)
			time.Sleep(goneGrace - refreshInterval)
		}
		if err := s.CheckNewConn(a); err != nil {
			t.Error(err)
		}
	})
}

func TestSearchDomainsSayNothingAboutAFullName(t *testing.T) {
	for name, test := range map[string]struct {
		searched string // the result of the search domains once the full name is removed
		want     string
	}{
		"they fail":            {"fail", "[]"},
		"the name moves there": {"192.0.2.2", "[192.0.2.2:80]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table, h := follow(t, "")
				h.set("web.example.", "192.0.2.1")
				s, err := find(t, table, "web.example:80")
				if err != nil {
					t.Fatal(err)
				}
				old := s.Addresses()[0]
				h.set("web.example.", "")
				h.set("web.example", test.searched)
				time.Sleep(refreshInterval + time.Second)
				if s.CheckNewConn(old) == nil {
					t.Error("the removed address still gets new connections")
				}
				time.Sleep(goneGrace)
				if got := fmt.Sprint(s.Addresses()); got != test.want {
					t.Errorf("got %s, want %s", got, test.want)
				}
			})
		})
	}
}

func TestSearchDomainThatHangsDoesNotDelayAFullName(t *testing.T) {
	for _, absence := range []time.Duration{2 * refreshInterval, 2 * goneGrace} {
		synctest.Test(t, func(t *testing.T) {
			table, h := follow(t, "")
			h.set("web.example.", "192.0.2.1")
			h.set("web.example", "hang")
			dial := func() error {
				s, err := find(t, table, "web.example:80")
				if err != nil {
					return err
				}
				_, _, err = s.Dial(t.Context(), nil, netip.Addr{}, nil, func(context.Context, string) (net.Conn, error) { return nil, nil })
				return err
			}
			if err := dial(); err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			h.set("web.example.", "")
			time.Sleep(absence + time.Second)
			if err := dial(); !isNotFound(err) {
				t.Errorf("while the name is gone: %v", err)
			}
			h.set("web.example.", "192.0.2.1")
			time.Sleep(time.Second)
			if err := dial(); err != nil {
				t.Errorf("once it has returned: %v", err)
			}
			if waited := time.Since(start) - absence - 2*time.Second; waited != 0 {
				t.Errorf("the connections waited for %s", waited)
			}
		})
	}
}

func TestUnusedNameIsNotRefreshed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, h := follow(t, "192.0.2.1")
		expectAddresses(t, table, "192.0.2.1")
		pause := func(then string) {
			time.Sleep(refreshFor + 2*refreshInterval)
			before := h.count()
			h.set("app", then)
			time.Sleep(10 * time.Minute)
			if h.count() != before {
				t.Errorf("%d lookups of an unused name", h.count()-before)
			}
		}
		pause("192.0.2.2")
		expectAddresses(t, table, "192.0.2.2")

		pause("hang")
		start := time.Now()
		expectAddresses(t, table, "192.0.2.2")
		expectAddresses(t, table, "192.0.2.2")
		if waited := time.Since(start); waited != staleWait {
			t.Errorf("two requests waited %s for a resolver that hangs", waited)
		}

		time.Sleep(retainFor + lookupTimeout)
		for host := range table.names.Range {
			t.Errorf("the table still holds %v", host)
		}
	})
}

func TestAddressesOfANameAreLimited(t *testing.T) {
	var found []netip.Addr
	for i := range 200 {
		found = append(found, netip.AddrFrom4([4]byte{192, 0, 2, byte(200 - i)}))
	}
	if got := newAnswer(found, nil).addrs; len(got) != maxAddresses || got[0].String() != "192.0.2.1" {
		t.Errorf("got %v", got)
	}
}

func TestClientsStayWithTheirAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, h := follow(t, "192.0.2.1 192.0.2.2 192.0.2.3")
		s, _ := find(t, table, "app:80")
		had, shares := map[netip.Addr]*Address{}, map[*Address]int{}
		for i := range 240 {
			client := netip.AddrFrom4([4]byte{198, 51, 100, byte(i)})
			had[client] = s.Pick(client, nil)
			shares[had[client]]++
		}
		for _, a := range s.Addresses() {
			if shares[a] < 55 {
				t.Errorf("%v has %d of 240 clients", a, shares[a])
			}
		}
		h.set("app", "192.0.2.2 192.0.2.1")
		time.Sleep(2 * refreshInterval)
		for client, a := range had {
			if left := errors.Is(a.Listed.Err(), context.Canceled); left == (s.Pick(client, nil) == a) {
				t.Errorf("client %v of %v is at %v", client, a, s.Pick(client, nil))
			}
		}
	})
}

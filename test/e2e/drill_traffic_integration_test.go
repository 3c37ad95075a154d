//go:build integration

package e2e_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// visitTally counts the requests and queries that a drill expects to succeed.
type visitTally struct {
	mu          sync.Mutex
	sent        int
	failed      map[string]int // by node
	first, last time.Time      // when failed visits began
}

func (v *visitTally) add(node string, began time.Time, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.sent++; ok {
		return
	}
	if v.failed == nil {
		v.failed, v.first = map[string]int{}, began
	}
	v.failed[node]++
	if began.Before(v.first) {
		v.first = began
	}
	if began.After(v.last) {
		v.last = began
	}
}

// repeat calls visit at a fixed rate, whether or not earlier calls have returned.
func (d *drill) repeat(perSecond float64, visit func(i int)) {
	d.visitors.Go(func() {
		tick := time.NewTicker(time.Duration(float64(time.Second) / perSecond))
		defer tick.Stop()
		for i := 0; ; i++ {
			d.visitors.Go(func() { visit(i) })
			select {
			case <-tick.C:
			case <-d.stop:
				return
			}
		}
	})
}

// drillClients is the number of addresses that visitors and resolvers use in turn.
const drillClients = 13

func clientAddress(i int) net.IP { return net.IPv4(127, 0, 3, byte(1+i%drillClients)) }

// browse requests the URLs in turn. Clients give up after 3 s.
func (d *drill) browse(n *edgeNode, perSecond float64, tally *visitTally, urls ...string) {
	var clients [drillClients]*http.Client
	for i := range clients {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: clientAddress(i)}}
		transport := &http.Transport{
			TLSClientConfig: &tls.Config{RootCAs: d.roots}, DisableKeepAlives: strings.HasPrefix(urls[0], "https:"), MaxIdleConnsPerHost: 16,
			DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				if strings.HasSuffix(address, ":443") {
					return dialer.DialContext(ctx, "tcp", n.https)
				}
				return dialer.DialContext(ctx, "tcp", n.http)
			},
		}
		d.t.Cleanup(transport.CloseIdleConnections)
		clients[i] = &http.Client{Transport: transport, Timeout: 3 * time.Second}
	}
	d.repeat(perSecond, func(i int) {
		began, client := time.Now(), clients[i%drillClients]
		resp, err := client.Get(urls[i%len(urls)])
		if err == nil {
			_, err = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
		tally.add(n.name, began, err == nil && resp.StatusCode == http.StatusOK)
	})
}

func (d *drill) resolve(n *edgeNode, name string, qtype uint16) {
	d.repeat(1, func(i int) {
		began := time.Now()
		dialer := &net.Dialer{LocalAddr: &net.UDPAddr{IP: clientAddress(i)}}
		answer, _, err := (&dns.Client{Timeout: 10 * time.Second, Dialer: dialer}).Exchange(new(dns.Msg).SetQuestion(name, qtype), n.dns)
		d.tally.add(n.name, began, err == nil && len(answer.Answer) > 0)
	})
}

// startTraffic starts the visitors of both zones.
func (d *drill) startTraffic() {
	pages := func(host string) (urls []string) {
		for _, path := range d.paths {
			urls = append(urls, "http://"+host+path)
		}
		return urls
	}
	for i, n := range d.nodes {
		d.browse(n, d.rates[i], &d.tally, pages("www.example.com")...)
		d.resolve(n, "db.example.com.", dns.TypeA)
		d.resolve(n, "example.com.", dns.TypeMX)
	}
	busiest := d.nodes[0]
	d.resolve(busiest, "www.example.com.", dns.TypeA)
	d.browse(busiest, 1, &d.tally, "https://www.example.com"+d.paths[0])
	d.browse(busiest, d.rates[0]/40, new(visitTally), "http://www.example.com/wp-login.php")
	if d.otherRate > 0 {
		d.browse(busiest, d.otherRate, &d.tally, pages("www.example.net")...)
	}
}

// behaviour returns an origin's status for a request, or 0 for the usual one. It may block.
type behaviour func(*http.Request) int

func usual(*http.Request) int { return 0 }

func statusUnder(prefix string, status int) behaviour {
	return func(r *http.Request) int {
		if strings.HasPrefix(r.URL.Path, prefix) {
			return status
		}
		return 0
	}
}

func delayUnder(prefix string, delay time.Duration) behaviour {
	return func(r *http.Request) int {
		if strings.HasPrefix(r.URL.Path, prefix) {
			select {
			case <-time.After(delay):
			case <-r.Context().Done():
			}
		}
		return 0
	}
}

// newOrigin starts an origin that responds after 20 ms, and returns its address.
func (d *drill) newOrigin(b behaviour) string {
	steps := []behaviour{delayUnder("/", 20*time.Millisecond), b, statusUnder("/wp-", 404), statusUnder("/broken", 500)}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		for _, step := range steps {
			if status := step(r); status != 0 {
				w.WriteHeader(status)
				return
			}
		}
		fmt.Fprintln(w, "Welcome to", r.URL.Path)
	}))
	d.t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

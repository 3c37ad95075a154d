package api_test

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// timeoutProxy simulates an idle control plane behind a proxy with a read timeout.
type timeoutProxy struct {
	timeout time.Duration
	status  int // zero closes the connection
	waits   []int
}

func (p *timeoutProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	seconds, _ := strconv.Atoi(r.URL.Query().Get("wait"))
	p.waits = append(p.waits, seconds)
	select {
	case <-time.After(time.Duration(seconds)*time.Second + time.Millisecond):
		return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
	case <-time.After(p.timeout):
		if p.status == 0 {
			return nil, io.EOF
		}
		return &http.Response{StatusCode: p.status, Body: http.NoBody}, nil
	}
}

func TestPollAdaptsToProxyTimeout(t *testing.T) {
	for _, status := range []int{0, 408, 502, 504} {
		synctest.Test(t, func(t *testing.T) {
			proxy := &timeoutProxy{status: status}
			n, err := api.NewNodeClient("http://control.test", "token", &http.Client{Transport: proxy})
			if err != nil {
				t.Fatal(err)
			}
			poll := func(timeout time.Duration, want ...int) {
				t.Helper()
				proxy.timeout, proxy.waits = timeout, nil
				_, err := n.Poll(t.Context(), nodeproto.Poll{Wait: 55 * time.Second})
				if (err != nil) != (timeout == 0) || !slices.Equal(proxy.waits, want) {
					t.Fatalf("status %d: waits %v, %v; want %v", status, proxy.waits, err, want)
				}
			}
			poll(0, 55) // an outage is reported
			poll(2*time.Second, 55, 0)
			poll(time.Hour, 55) // one cut does not shorten polls
			poll(20*time.Second, 55, 0)
			poll(20*time.Second, 55, 0)
			for range 40 {
				poll(20*time.Second, 15)
			}
			poll(time.Hour, 55) // the limit has expired
		})
	}
}

package api

import (
	"bytes"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// updateEcho is a control plane that returns the stamp of each update's key.
type updateEcho struct {
	knowsBundles bool
	requests     atomic.Int32
}

func (e *updateEcho) RoundTrip(r *http.Request) (*http.Response, error) {
	e.requests.Add(1)
	var in forwardedUpdates
	if err := json.UnmarshalRead(r.Body, &in); err != nil {
		return nil, err
	}
	<-time.After(time.Second)
	out := forwardedResults{UpdateResult: zonedns.UpdateResult{Log: in.Created}}
	if e.knowsBundles {
		for _, u := range in.More {
			out.More = append(out.More, zonedns.UpdateResult{Log: u.Created})
		}
	}
	body, err := json.Marshal(out)
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(bytes.NewReader(body)), Request: r}, err
}

func TestEachBundledUpdateGetsItsOwnResult(t *testing.T) {
	const alone = zonedns.MinBurst - 1
	const updates = alone + 2*maxBundle
	for knowsBundles, want := range map[bool]int32{true: alone + 2, false: updates} {
		synctest.Test(t, func(t *testing.T) {
			plane := &updateEcho{knowsBundles: knowsBundles}
			n, err := NewNodeClient("http://127.0.0.1", "token", &http.Client{Transport: plane})
			if err != nil {
				t.Fatal(err)
			}
			var clients sync.WaitGroup
			for stamp := range zonedns.Stamp(updates) {
				clients.Go(func() {
					u := zonedns.Update{Zone: zone.MustName("example.com"), Key: zone.MustName("ddns"), Created: stamp}
					if res, err := n.ForwardUpdate(t.Context(), u); err != nil || res.Log != stamp {
						t.Errorf("update %d: got %+v, %v", stamp, res, err)
					}
				})
			}
			clients.Wait()
			if got := plane.requests.Load(); got != want {
				t.Errorf("got %d requests, want %d", got, want)
			}
		})
	}
}

func TestBundleWaitsOnlyForMissingClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s updateBundler
		completes := func(clients int) bool {
			var b *updateBundle
			for range clients {
				b, _ = s.join(zonedns.Update{})
				defer s.leave()
			}
			s.seal(b)
			select {
			case <-b.complete:
				return true
			default:
				return false
			}
		}
		got := [...]bool{completes(20), completes(20), completes(19), completes(19)}
		if want := [...]bool{false, true, false, true}; got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

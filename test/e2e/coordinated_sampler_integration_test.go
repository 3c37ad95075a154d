//go:build integration

package e2e_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/fleetsample"
)

const samplePace = 25 * time.Millisecond

// sampler writes samples to a log, line by line, as JSON, from begin to end.
type sampler struct {
	c      *cohortFleet
	client *http.Client
	stop   func()
	log    string
	number int
	looks  atomic.Int64 // that were written
}

func startSampler(t testing.TB, c *cohortFleet) *sampler {
	t.Helper()
	s := &sampler{c: c, client: &http.Client{Timeout: time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 2}}}
	t.Cleanup(s.client.CloseIdleConnections)
	return s
}

// begin starts a log of its own.
func (s *sampler) begin(t testing.TB) {
	t.Helper()
	s.number++
	s.log = filepath.Join(s.c.f.dir, fmt.Sprintf("samples-%d.jsonl", s.number))
	file, err := os.Create(s.log)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.write(ctx, file) }()
	var once sync.Once
	s.stop = func() {
		once.Do(func() {
			cancel()
			if err := <-done; err != nil {
				t.Errorf("sampler: %v", err)
			}
		})
	}
}

func (s *sampler) write(ctx context.Context, file *os.File) error {
	defer file.Close()
	w := bufio.NewWriter(file)
	out := json.NewEncoder(w)
	tick := time.NewTicker(max(samplePace, s.c.traffic.pace))
	defer tick.Stop()
	for {
		look, err := s.look(ctx)
		if ctx.Err() != nil {
			return w.Flush()
		}
		if err != nil {
			return err
		}
		if err := out.Encode(look); err != nil {
			return err
		}
		s.looks.Add(1)
		select {
		case <-ctx.Done():
			return w.Flush()
		case <-tick.C:
		}
	}
}

// another waits for a sample that is begun after the call: what is so now is in the log then, if it lasts.
func (s *sampler) another() {
	s.c.t.Helper()
	from := s.looks.Load()
	s.c.f.await("another sample", func() error {
		if n := s.looks.Load() - from; n < 2 { // the first may have been under way
			return fmt.Errorf("%d were written", n)
		}
		return nil
	})
}

func (s *sampler) look(ctx context.Context) (look fleetsample.Sample, err error) {
	if look.Before, err = s.c.row(ctx); err != nil {
		return look, err
	}
	look.Nodes = make([]fleetsample.Node, len(s.c.members))
	var asked sync.WaitGroup
	for i, n := range s.c.members {
		asked.Go(func() {
			o := fleetsample.Node{Name: n.name, Downs: n.downs.Load()}
			if o.Downs%2 == 0 {
				if h, err := n.health(s.client); err != nil {
					o.Error = err.Error()
				} else {
					o.Generation, o.Version, o.TakenBack, o.Pending = h.Generation, h.Version, h.Rollout.TakenBack, h.Rollout.ConfirmPending
				}
			}
			look.Nodes[i] = o
		})
	}
	asked.Wait()
	look.After, err = s.c.row(ctx)
	return look, err
}

// end closes the log with a sample of what is so in the end, checks it, and returns what is in it.
func (s *sampler) end(t testing.TB) []fleetsample.Sample {
	t.Helper()
	s.another()
	s.stop()
	samples := readSamples(t, s.log)
	found, worst := fleetsample.Check(samples)
	for i, what := range found {
		if i == 5 {
			t.Errorf("… %d in all", len(found))
			break
		}
		t.Error(what)
	}
	if len(samples) < 10 {
		t.Errorf("only %d samples: this proves little", len(samples))
	}
	t.Logf("%d samples; the last node was %s behind a decision at most", len(samples), worst.Round(time.Millisecond))
	return samples
}

func readSamples(t testing.TB, path string) (samples []fleetsample.Sample) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for d := json.NewDecoder(file); d.More(); {
		var one fleetsample.Sample
		if err := d.Decode(&one); err != nil {
			t.Fatal(err)
		}
		samples = append(samples, one)
	}
	return samples
}

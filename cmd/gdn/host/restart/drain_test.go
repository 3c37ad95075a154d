package restart

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// endlessServer has a tunnel and a transfer that never end by themselves.
type endlessServer struct {
	Server
	tunnelEnds chan time.Time
}

func (s endlessServer) EndTunnels()               { s.tunnelEnds <- time.Now() }
func (s endlessServer) Drain(ctx context.Context) { <-ctx.Done() }

func (s endlessServer) Close(context.Context) error {
	s.EndTunnels()
	return nil
}

func TestDrainDeadlines(t *testing.T) {
	for _, c := range []struct{ setting, tunnel, transfer time.Duration }{
		{0, 5 * time.Minute, time.Hour},
		{time.Minute, time.Minute, time.Minute},
		{2 * time.Hour, 2 * time.Hour, 2 * time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &runner{Config: Config{DrainTimeout: c.setting}}
			s, began := endlessServer{tunnelEnds: make(chan time.Time, 2)}, time.Now()
			if err := r.retire(t.Context(), s, restartDrain); err != nil {
				t.Fatal(err)
			}
			if tunnel, transfer := (<-s.tunnelEnds).Sub(began), time.Since(began); tunnel != c.tunnel || transfer != c.transfer {
				t.Errorf("with the setting %s, the tunnel ended after %s and the transfer after %s", c.setting, tunnel, transfer)
			}
		})
	}
}

package barrier_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

var errUnreachable = errors.New("store unreachable")

// headSequence returns one head per read and repeats the last. A nil head is a failed read.
type headSequence struct {
	barrier.Reader
	heads []*barrier.Head
}

func (s *headSequence) Look(context.Context, barrier.MemberID) (barrier.View, error) {
	h := s.heads[0]
	if len(s.heads) > 1 {
		s.heads = s.heads[1:]
	}
	if h == nil {
		return barrier.View{}, errUnreachable
	}
	return barrier.View{Head: *h}, nil
}

func (*headSequence) Watch(context.Context, barrier.Topic) <-chan struct{} {
	closed := make(chan struct{})
	close(closed)
	return closed
}

func TestAwait(t *testing.T) {
	type heads = []*barrier.Head
	open := new(head(trial))
	for name, tt := range map[string]struct {
		heads heads
		want  barrier.State
		err   error
	}{
		"no window":        {heads{new(head(staging)), new(head(committed))}, barrier.Committed, nil},
		"trial":            {heads{open, new(head(reverted))}, barrier.Reverted, nil},
		"previous rollout": {heads{open, {Previous: &barrier.Outcome{Ref: ref, State: barrier.Confirmed}}}, barrier.Confirmed, nil},
		"short outages":    {heads{nil, nil, nil, open, nil, nil, nil, new(head(confirmed))}, barrier.Confirmed, nil},
		"long outage":      {heads{open, nil}, "", errUnreachable},
		"unknown rollout":  {heads{{}}, "", barrier.ErrUnknown},
		"context ends":     {heads{open}, "", context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				got, err := barrier.Await(ctx, &headSequence{heads: tt.heads}, ref)
				if got.State != tt.want || !errors.Is(err, tt.err) {
					t.Errorf("Await() = %q, %v; want %q, %v", got.State, err, tt.want, tt.err)
				}
			})
		})
	}
}

package alert

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// outbox is a queue in a database that can be down.
type outbox struct {
	Outbox
	down   atomic.Bool
	events chan string
}

func (o *outbox) QueueEvent(_ context.Context, e rollout.RolloutEvent) error {
	o.events <- "queued " + e.Type
	return nil
}

func (o *outbox) Stuck(ctx context.Context, _ int) (int, error) {
	if o.down.Load() {
		<-ctx.Done()
	}
	return 0, ctx.Err()
}

func TestOutageOfTheDatabaseIsSent(t *testing.T) {
	for _, c := range []struct {
		outage  time.Duration
		refusal error
		want    []string
	}{
		{45 * time.Second, nil, nil},
		{155 * time.Second, nil, []string{"posted problem.started", "queued problem.ended"}},
		{155 * time.Second, errors.New("refused"), []string{"queued problem.started", "queued problem.ended"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := &outbox{events: make(chan string, 16)}
			w := &Webhook{Outbox: o, Now: time.Now, Post: func(_ context.Context, d rollout.EventDocument) error {
				if c.refusal == nil {
					o.events <- "posted " + d.Type
				}
				return c.refusal
			}}
			go w.WatchDatabase(t.Context())
			o.down.Store(true)
			time.Sleep(c.outage)
			o.down.Store(false)
			time.Sleep(time.Hour)
			var got []string
			for len(o.events) > 0 {
				got = append(got, <-o.events)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%+v: got %q", c, got)
			}
		})
	}
}

func TestExpiredEventIsAProblemUntilADelivery(t *testing.T) {
	w := &Webhook{Outbox: new(outbox), Now: time.Now}
	for _, refusal := range []error{errors.New("refused"), nil} {
		w.Post = func(context.Context, rollout.EventDocument) error { return refusal }
		failed := w.Send(t.Context(), rollout.RolloutEvent{Timestamp: time.Now().Add(-25 * time.Hour)}) != nil
		if found, err := w.Warnings(t.Context()); err != nil || (len(found) == 1) != failed {
			t.Errorf("after %v: %v, %v", refusal, found, err)
		}
	}
}

func TestChatMessageKeepsAPathAsText(t *testing.T) {
	codeSpans := regexp.MustCompile("^(`[^`<>\r\n]+`\n)+https://edge.example.net/console/$")
	for _, path := range []string{
		"/<!channel>", "/<users/all>", "/`@all`", "/```", "/[x](//example.net)", "/*a*", "/a\n\n@here\r# b", strings.Repeat("/é", 5000),
	} {
		d := rollout.DocumentOf(eventsOf(time.Now(), []Problem{{Summary: "GET www.example.com" + path, Fix: "look"}}, nil)[0])
		d.URL = "https://edge.example.net/console/"
		if text := ChatText(d); !codeSpans.MatchString(text) || len(text) > maxChatText+100 {
			t.Errorf("%.40q gives %q", path, text)
		}
	}
}

func TestOnlyWhatWentLiveIsAnnouncedOnce(t *testing.T) {
	entries := []model.AuditEntry{
		{Action: model.ActionZonePublish, Outcome: "reverted", Detail: `{"change":"tried"}`},
		{Action: model.ActionZoneRollback, Outcome: "ok", Detail: `{"reason":"its trial was reverted"}`},
		{Action: "record.add", Outcome: "ok", Detail: `{}`},
	}
	for i := range 50 {
		entries = append(entries, model.AuditEntry{Action: model.ActionZonePublish, Outcome: "ok", Target: fmt.Sprint("z", i), Detail: `{"change":"a"}`})
	}
	if events := ActivityEvents(entries); len(events) != 1 || len(rollout.DocumentOf(events[0]).Zones) != maxEventZones {
		t.Errorf("got %+v", events)
	}
}

package route_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/route"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

func TestOneLossAmongManyDegrades(t *testing.T) {
	for _, result := range []error{&session.Refusal{Reason: "no"}, session.ErrExpired} {
		b := newBench(t, true, plain)
		for i := range 1000 {
			b.take(1, "x", "")
			if i == 500 {
				b.to.sent[i].Done(result)
			} else {
				b.to.sent[i].Done(nil)
			}
		}
		if s := b.Route.Status(); s.Converged || !strings.Contains(s.Detail, `lost a message on "x"`) {
			t.Errorf("after %v, the status is %+v", result, s)
		}
	}
}

func TestHealthRecoversAfterDeadLetters(t *testing.T) {
	hops := slices.Repeat([]session.Property{{Name: "gdn-origin", Value: "other"}}, 17)
	for name, fail := range map[string]func(*bench){
		"refused": func(b *bench) {
			b.take(1, "x", "")
			b.to.sent[len(b.to.sent)-1].Done(&session.Refusal{Reason: "no"})
		},
		"hop limit": func(b *bench) { b.take(1, "x", "", hops...) },
		"unmatched": func(b *bench) { b.take(1, "y", "") },
	} {
		var log strings.Builder
		clock := time.Now()
		b := newBench(t, true, `{id: r, from: {session: a, topic: x}, to: {session: b, topic: x}, dead_letter: {session: b, topic: dead}}`,
			func(c *route.Config) {
				c.Dead, c.Log = confirming{&end{}}, slog.New(slog.NewTextHandler(&log, nil))
				c.Now = func() time.Time { return clock }
			})
		for range 150 {
			b.take(1, "x", "")
			b.to.sent[len(b.to.sent)-1].Done(nil)
		}
		for range 50 {
			fail(b)
		}
		for _, converged := range []bool{false, true} {
			clock = clock.Add(30 * time.Second)
			if s := b.Route.Status(); s.Converged != converged {
				t.Errorf("%s: the status is %+v", name, s)
			}
		}
		fail(b) // one in 201 is within the margin
		if s := b.Route.Status(); s.Converged != (name == "refused") || strings.Contains(log.String(), "losing") {
			t.Errorf("%s: the status is %+v after %s", name, s, &log)
		}
	}
}

func TestCountersContinueAcrossEdits(t *testing.T) {
	b := newBench(t, true, strings.Replace(plain, "in_flight: 3", `filter: "text != 'bad'"`, 1))
	b.take(1, "x", "bad")
	b.take(1, "x", "unconfirmed")
	for range 2 {
		previous := b.Route
		b = newBench(t, true, plain, func(c *route.Config) { c.Previous = previous })
	}
	b.to.sent[0].Done(nil)
	if s := b.Route.Status(); s.Taken != 2 || s.Filtered != 1 || s.Delivered != 1 {
		t.Errorf("the status is %+v", s)
	}
}

func TestLateMessagesDegradeDespiteProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, true, strings.Replace(plain, "in_flight: 3", "in_flight: 64", 1))
		for range 40 {
			b.take(1, "x", "")
		}
		for i, o := range b.to.sent {
			time.Sleep(time.Second)
			o.Done(nil)
			late := i >= 29 && i < 39
			if s := b.Route.Status(); s.Converged == late || s.Stalled > 0 {
				t.Errorf("after %d seconds, the status is %+v", i+1, s)
			}
		}
	})
}

func TestResend(t *testing.T) {
	const letter = `{"route": "r", "topic": "x", "qos": 1, `
	for _, tt := range []struct {
		line, refusal string
		result        error
	}{
		{line: letter + `"text": "good", "properties": [["gdn-origin", "old"]], "correlation": "AQ=="}`},
		{line: letter + `"text": "good"}`, result: &session.Refusal{Reason: "forbidden"}, refusal: "forbidden"},
		{line: letter + `"text": "bad"}`, refusal: "excludes it"},
		{line: letter + `"text": "", "oversized": 20000000}`, refusal: "no payload"},
		{line: letter + `"text": "", "reason": "the message has 20000000 bytes, more than 16777216"}`, refusal: "no payload"},
		{line: letter + `"text": "good", "escaped": true}`, refusal: "UTF-8"},
		{line: `{"route": "gone", "topic": "x"}`, refusal: "no route"},
		{line: `{"route": "r"`, refusal: "not a dead letter"},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, true, strings.Replace(plain, "in_flight: 3", `filter: "text != 'bad'", health_margin: 100%`, 1))
			var err error
			go func() { err = route.Resend(t.Context(), map[string]*route.Route{"r": b.Route}, []byte(tt.line)) }()
			synctest.Wait()
			for _, o := range b.to.sent {
				if o.ID == "" || len(o.Properties) != 1 || string(o.Payload) != "good" || tt.result == nil && len(o.Correlation) != 1 {
					t.Errorf("%s was sent as %+v", tt.line, o.Message)
				}
				o.Done(tt.result)
			}
			synctest.Wait()
			refusal, refused := errors.AsType[*session.Refusal](err)
			if refused != (tt.refusal != "") || refused && !strings.Contains(refusal.Reason, tt.refusal) {
				t.Errorf("%s: got %v, want %q", tt.line, err, tt.refusal)
			}
			if s := b.Route.Status(); !s.Converged || (s.Delivered == 1) == refused {
				t.Errorf("%s: the status is %+v", tt.line, s)
			}
		})
	}
}

func TestResendReportsOnlyConfirmedLetters(t *testing.T) {
	b := newBench(t, true, plain)
	resend := func(ctx context.Context) error {
		return route.Resend(ctx, map[string]*route.Route{"r": b.Route}, []byte(`{"route": "r", "topic": "x", "qos": 1}`))
	}
	if err := resend(canceled(t)); err == nil || !strings.Contains(err.Error(), "may still receive it") {
		t.Errorf("without a confirmation: %v", err)
	}
	b.SetActive(t.Context(), false)
	if err := resend(t.Context()); err == nil || !strings.Contains(err.Error(), "exclusive") {
		t.Errorf("on standby: %v", err)
	}
}

func TestResendKeepsExpiryAndPayloadFormat(t *testing.T) {
	dir, clock := t.TempDir(), time.Now()
	b := newBench(t, true, `{id: r, from: {session: a, topic: x}, to: {session: b, topic: x}, dead_letter: {file: "file:dead"}}`,
		func(c *route.Config) { c.Secrets, c.Now = session.Secrets(dir), func() time.Time { return clock } })
	defer b.Route.Stop()
	expires, stored := clock.Add(time.Minute), make(chan struct{})
	b.from.sink(session.NewDelivery(session.Message{Topic: "x", QoS: 1, Text: true, Expires: expires}, func() { close(stored) }))
	b.to.sent[0].Done(&session.Refusal{Reason: "no"})
	<-stored
	line, err := os.ReadFile(filepath.Join(dir, "dead"))
	if err != nil {
		t.Fatal(err)
	}
	routes := map[string]*route.Route{"r": b.Route}
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	_ = route.Resend(impatient, routes, line) // the target does not confirm it
	testwait.Until(t, "the letter is sent", func() bool { return len(b.to.payloads()) == 2 })
	if m := b.to.sent[1]; !m.Text || !m.Expires.Equal(expires) {
		t.Errorf("the letter was sent as %+v", m.Message)
	}
	b.Route.Stop()
	clock = expires.Add(time.Second)
	if refusal, ok := errors.AsType[*session.Refusal](route.Resend(impatient, routes, line)); !ok || !strings.Contains(refusal.Reason, "expired") {
		t.Errorf("an expired letter gives %v", refusal)
	}
}

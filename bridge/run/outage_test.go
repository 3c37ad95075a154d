package run_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// outage is a bridge without dead_letter whose target rejects every message.
type outage struct {
	*member
	text string
	in   *testmosquitto.Client
}

// startOutage publishes three messages and checks that the bridge holds them.
func startOutage(t *testing.T, kind, url, topic string) outage {
	t.Helper()
	source := testmosquitto.StartInProcess(t)
	text := fmt.Sprintf(`bridge: {drain_timeout: 0s}
sessions: [{id: a, kind: mqtt, url: %q}, {id: b, kind: %s, url: %q}]
routes: [{id: r, from: {session: a, topic: +}, to: {session: b, topic: %q}}]
`, source.URL(), kind, url, topic)
	o := outage{start(t, run.Options{}, text).converge(), text, testmosquitto.Dial(t, source.Addr)}
	for _, topic := range []string{"x", "y", "x"} {
		o.in.Publish(topic, "")
	}
	testwait.Until(t, "the target rejects repeatedly", func() bool {
		r := o.route("r")
		return r.Taken == 3 && r.Retried >= 6 && !r.Converged || r.Refused > 0
	})
	if r := o.route("r"); r.Refused > 0 {
		t.Fatalf("messages were discarded: %+v", r)
	}
	return o
}

func (o outage) expect(delivered, refused uint64) {
	o.t.Helper()
	testwait.Until(o.t, "every message is settled and the target is healthy", func() bool {
		r := o.route("r")
		return r.Delivered+r.Refused == delivered+refused && o.session("b").Converged
	})
	if r := o.route("r"); r.Delivered != delivered {
		o.t.Errorf("got %+v, want %d delivered", r, delivered)
	}
}

// webhookOutage responds with a status, which the caller can change, on every path except /ok.
func webhookOutage(t *testing.T, code int32) (outage, *atomic.Int32) {
	var status atomic.Int32
	status.Store(code)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/ok" {
			w.WriteHeader(int(status.Load()))
		}
	}))
	t.Cleanup(hook.Close)
	return startOutage(t, "http", hook.URL, "{1}"), &status
}

func TestWebhookOutageLosesNothing(t *testing.T) {
	for _, code := range []int32{302, 308, 401, 402, 403, 404, 405, 407, 410, 421} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			o, status := webhookOutage(t, code)
			status.Store(http.StatusOK)
			o.expect(3, 0)
		})
	}
}

// One replica behind a load balancer can return 404 while the others accept messages.
func TestWebhookPathIsRetriedWhenOthersPass(t *testing.T) {
	o, status := webhookOutage(t, http.StatusNotFound)
	o.in.Publish("ok", "")
	testwait.Until(t, "another path passes", func() bool { return o.route("r").Delivered == 1 })
	retried := o.route("r").Retried
	testwait.Until(t, "the first paths are tried again", func() bool {
		r := o.route("r")
		return r.Retried >= retried+4 || r.Refused > 0
	})
	status.Store(http.StatusOK)
	o.expect(4, 0)
}

func TestCorrectedRouteTakesOverHeldMessages(t *testing.T) {
	o, _ := webhookOutage(t, http.StatusUnauthorized)
	o.swap(strings.Replace(o.text, "{1}", "ok", 1))
	o.expect(3, 0)
}

func TestNATSOutageLosesNothing(t *testing.T) {
	t.Run("missing stream", func(t *testing.T) {
		url, js := stream(t)
		o := startOutage(t, "nats", url, "out.{1}")
		if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "OUT", Subjects: []string{"out.>"}}); err != nil {
			t.Fatal(err)
		}
		o.expect(3, 0)
	})
	deny := func(subjects ...string) *server.Options {
		permissions := &server.Permissions{Publish: &server.SubjectPermission{Deny: subjects}}
		return &server.Options{NoAuthUser: "u", Users: []*server.User{{Username: "u", Permissions: permissions}}}
	}
	t.Run("permission restored", func(t *testing.T) {
		options := deny("in.>")
		s, _ := streamWith(t, options)
		o := startOutage(t, "nats", s.ClientURL(), "in.{1}")
		options = options.Clone()
		options.Users = deny("other").Users
		if err := s.ReloadOptions(options); err != nil {
			t.Fatal(err)
		}
		o.expect(3, 0)
	})
	t.Run("other subjects pass", func(t *testing.T) {
		s, _ := streamWith(t, deny("in.x", "in.y"))
		o := startOutage(t, "nats", s.ClientURL(), "in.{1}")
		o.in.Publish("ok", "")
		o.expect(1, 3)
	})
}

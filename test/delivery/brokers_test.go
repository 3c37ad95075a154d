package delivery

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testnats"
	"github.com/guardyn-edge/guardyn/test/support/testport"
)

// Session fields for the two MQTT versions, with a durable session.
const (
	mqtt5   = "clean_start: false, session_expiry: 1h"
	mqtt311 = `clean_start: false, protocol: "3.1.1"`
)

// cleanAt returns the fields of an MQTT session that is not durable.
func cleanAt(addr string) string { return mqttAt(addr) + ", clean_start: true" }

func mqttAt(addr string) string { return fmt.Sprintf(`kind: mqtt, url: "mqtt://%s"`, addr) }
func natsAt(addr string) string { return fmt.Sprintf(`kind: nats, url: "nats://%s"`, addr) }

func wait(t *testing.T, token paho.Token) {
	t.Helper()
	if !token.WaitTimeout(testmosquitto.Patience) {
		t.Fatal("the broker does not respond")
	}
	check(t, token.Error())
}

// dialMQTT connects with MQTT 3.1.1, which every broker under test supports.
func dialMQTT(t *testing.T, addr string) paho.Client {
	c := paho.NewClient(paho.NewClientOptions().AddBroker("tcp://" + addr).SetClientID(rand.Text()).SetProtocolVersion(4).SetAutoReconnect(false))
	wait(t, c.Connect())
	t.Cleanup(func() { c.Disconnect(100) })
	return c
}

func (l *ledger) fromMQTT(addr, topic string) {
	c := dialMQTT(l.t, addr)
	l.publish = func(payload string) { wait(l.t, c.Publish(topic, 1, false, payload)) }
}

func (l *ledger) watchMQTT(addr, topic string) {
	wait(l.t, dialMQTT(l.t, addr).Subscribe(topic, 0, func(_ paho.Client, m paho.Message) { l.arrive(m.Payload()) }))
}

// persist repeats an idempotent JetStream call until it succeeds, since a cluster may be electing.
func persist[T any](t *testing.T, call func(context.Context) (T, error)) (result T) {
	t.Helper()
	var err error
	defer func() {
		if err != nil {
			t.Log(err)
		}
	}()
	timeout := 100 * time.Millisecond
	until(t, "JetStream accepts the request", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		if result, err = call(ctx); ctx.Err() != nil {
			timeout += 100 * time.Millisecond
		}
		return err == nil
	})
	return result
}

func (l *ledger) fromStream(js jetstream.JetStream, subject string) {
	l.publish = func(payload string) {
		persist(l.t, func(ctx context.Context) (*jetstream.PubAck, error) {
			return js.Publish(ctx, subject, []byte(payload), jetstream.WithMsgID(subject+idOf(payload)), jetstream.WithRetryAttempts(0))
		})
	}
}

func (l *ledger) watchSubject(nc *nats.Conn, subject string) {
	_, err := nc.Subscribe(subject, func(m *nats.Msg) { l.arrive(m.Data) })
	check(l.t, err)
	check(l.t, nc.Flush())
}

// watchStream reads what stream has stored on subject. It uses no consumer, so it is unaffected by
// consumer limits and elections.
func (l *ledger) watchStream(stream jetstream.Stream, subject string) {
	done := make(chan struct{})
	l.t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		var latest time.Time
		seen := map[string]bool{}
		for next, timeout := uint64(1), 100*time.Millisecond; l.t.Context().Err() == nil; {
			ctx, cancel := context.WithTimeout(l.t.Context(), timeout)
			if m, err := stream.GetMsg(ctx, next, jetstream.WithGetMsgSubject(subject)); err == nil {
				if !seen[string(m.Data)] {
					l.pause.Store(max(l.pause.Load(), int64(m.Time.Sub(cmp.Or(latest, m.Time)))))
					seen[string(m.Data)], latest = true, m.Time
				}
				l.arrive(m.Data)
				next = m.Sequence + 1
			} else if ctx.Err() != nil {
				timeout += 50 * time.Millisecond
			} else {
				<-time.After(20 * time.Millisecond)
			}
			cancel()
		}
	}()
}

func dialNATS(t *testing.T, addr string, options ...nats.Option) jetstream.JetStream {
	nc, err := nats.Connect(addr, append(options, nats.Timeout(testmosquitto.Patience), nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond))...)
	check(t, err)
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc)
	check(t, err)
	return js
}

// createStream creates a stream for the subjects below name.
func createStream(t *testing.T, js jetstream.JetStream, name string, replicas int) jetstream.Stream {
	return persist(t, func(ctx context.Context) (jetstream.Stream, error) {
		return js.CreateStream(ctx, jetstream.StreamConfig{Name: name, Subjects: []string{name + ".>"}, Replicas: replicas, AllowDirect: true})
	})
}

// natsServer is an embedded server that can restart with the same address and data.
type natsServer struct {
	*server.Server
	addr, dir string
}

func startNATS(t *testing.T, config string) *natsServer {
	s := &natsServer{addr: testmosquitto.FreeAddr(t), dir: t.TempDir()}
	config += fmt.Sprintf("\nlisten: %q\nserver_name: n%d\n", s.addr, netip.MustParseAddrPort(s.addr).Port())
	check(t, os.WriteFile(filepath.Join(s.dir, "nats.conf"), []byte(config), 0o600))
	s.start(t)
	t.Cleanup(s.stop)
	return s
}

func (s *natsServer) start(t *testing.T) {
	o, err := server.ProcessConfigFile(filepath.Join(s.dir, "nats.conf"))
	check(t, err)
	o.StoreDir = s.dir
	o.LameDuckGracePeriod, o.LameDuckDuration = 500*time.Millisecond, 600*time.Millisecond
	testport.AwaitFree(t, s.addr)
	if o.Cluster.Port != 0 {
		testport.AwaitFree(t, fmt.Sprintf("%s:%d", o.Cluster.Host, o.Cluster.Port))
	}
	s.Server = testnats.Start(t, o)
}

func (s *natsServer) stop() {
	s.Shutdown()
	s.WaitForShutdown()
}

func startCluster(t *testing.T, config string, advertise bool) (servers []*natsServer) {
	routes := []string{testmosquitto.FreeAddr(t), testmosquitto.FreeAddr(t), testmosquitto.FreeAddr(t)}
	for _, route := range routes {
		servers = append(servers, startNATS(t, fmt.Sprintf("%s\ncluster {name: c, listen: %q, no_advertise: %t, pool_size: -1, routes: [\"nats://%s\"]}",
			config, route, !advertise, strings.Join(routes, `", "nats://`))))
	}
	for _, s := range servers {
		until(t, "the cluster forms", func() bool { return s.NumRemotes() == 2 })
	}
	return servers
}

package nats_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/nats"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testnats"
	"github.com/guardyn-edge/guardyn/test/support/testport"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// replicated is a consumer on three servers, and a client of its leader. The stream IN has the
// messages 1 to 12. It is a work queue, so a wrong acknowledgement would delete one.
type replicated struct {
	t        *testing.T
	routes   []*testmosquitto.Proxy // carry all traffic between the servers
	js       jetstream.JetStream
	consumer jetstream.Consumer
}

func newReplicated(t *testing.T) *replicated {
	r := &replicated{t: t}
	servers := r.startServers()
	r.js = r.dial(servers["n0"])
	r.persist("the stream exists", func(ctx context.Context) error {
		config := jetstream.StreamConfig{Name: "IN", Subjects: []string{"in"}, Replicas: 3, Retention: jetstream.WorkQueuePolicy}
		_, err := r.js.CreateStream(ctx, config)
		return err
	})
	for n := 1; n <= 12; n++ {
		r.persist("the message is stored", func(ctx context.Context) error {
			_, err := r.js.Publish(ctx, "in", nil, jetstream.WithMsgID(fmt.Sprint(n)))
			return err
		})
	}
	r.persist("the consumer exists", func(ctx context.Context) (err error) {
		r.consumer, err = r.js.CreateConsumer(ctx, "IN", jetstream.ConsumerConfig{Durable: "c", AckWait: time.Hour})
		return err
	})
	r.js = r.dial(servers[r.info().Cluster.Leader])
	r.persist("the leader knows the consumer", func(ctx context.Context) (err error) {
		r.consumer, err = r.js.Consumer(ctx, "IN", "c")
		return err
	})
	return r
}

func (r *replicated) startServers() map[string]*server.Server {
	var ports []int
	for range 3 {
		addr := testport.Addr(r.t)
		ports = append(ports, int(netip.MustParseAddrPort(addr).Port()))
		r.routes = append(r.routes, testmosquitto.NewProxy(r.t, addr))
	}
	servers := map[string]*server.Server{}
	for i, port := range ports {
		o := &server.Options{
			ServerName: fmt.Sprint("n", i), Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: r.t.TempDir(),
			Cluster: server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: port, Advertise: r.routes[i].Addr, PoolSize: -1},
			Routes:  server.RoutesFromStr(fmt.Sprintf("nats://%s,nats://%s", r.routes[(i+1)%3].Addr, r.routes[(i+2)%3].Addr)),
		}
		s := testnats.Start(r.t, o)
		r.t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
		servers[o.ServerName] = s
	}
	for _, s := range servers {
		testwait.Until(r.t, "the cluster forms", func() bool { return s.NumRemotes() == 2 })
	}
	return servers
}

func (r *replicated) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *replicated) dial(s *server.Server) jetstream.JetStream {
	nc, err := natsgo.Connect(s.ClientURL(), natsgo.Timeout(testmosquitto.Patience))
	r.check(err)
	r.t.Cleanup(nc.Close)
	js, err := jetstream.New(nc)
	r.check(err)
	return js
}

// persist repeats an idempotent call, because a cluster drops requests while it elects a leader.
func (r *replicated) persist(what string, call func(context.Context) error) {
	r.t.Helper()
	testwait.Eventually(r.t, what, func() error {
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
		defer cancel()
		return call(ctx)
	})
}

func (r *replicated) info() (info *jetstream.ConsumerInfo) {
	r.t.Helper()
	r.persist("the consumer reports its state", func(ctx context.Context) (err error) {
		info, err = r.consumer.Info(ctx)
		return err
	})
	return info
}

// withoutQuorum delays all replication while f runs.
func (r *replicated) withoutQuorum(f func()) {
	r.routes[0].Pause(func() { r.routes[1].Pause(func() { r.routes[2].Pause(f) }) })
}

func (r *replicated) subscribe(subject string) *natsgo.Subscription {
	sub, err := r.js.Conn().SubscribeSync(subject)
	r.check(err)
	return sub
}

// pull requests n messages for inbox.
func (r *replicated) pull(inbox *natsgo.Subscription, n int) error {
	return r.js.Conn().PublishRequest("$JS.API.CONSUMER.MSG.NEXT.IN.c", inbox.Subject, fmt.Append(nil, n))
}

func (r *replicated) receive(inbox *natsgo.Subscription) (m *natsgo.Msg, sequence uint64) {
	m, err := inbox.NextMsg(testmosquitto.Patience)
	r.check(err)
	meta, err := m.Metadata()
	r.check(err)
	return m, meta.Sequence.Stream
}

// abandon requests n messages as a process that stops before the leader may send them. It returns the
// report that the next process finds.
func (r *replicated) abandon(n int) (info *jetstream.ConsumerInfo) {
	before, inbox := r.info(), r.subscribe("abandoned")
	r.check(r.pull(inbox, n))
	testwait.Until(r.t, "the leader has assigned the messages", func() bool {
		info = r.info()
		return info.NumAckPending == before.NumAckPending+n
	})
	r.check(inbox.Unsubscribe())
	r.check(r.js.Conn().FlushTimeout(testmosquitto.Patience))
	if info.Delivered.Stream != before.Delivered.Stream {
		r.t.Fatalf("the report has reached message %d without a quorum", info.Delivered.Stream)
	}
	return info
}

// recoverAndPull does what a new session does after it has received info. Its first request is for
// one message.
func (r *replicated) recoverAndPull(info *jetstream.ConsumerInfo, inbox *natsgo.Subscription) error {
	if err := nats.RecoverLost(r.t.Context(), r.js, info); err != nil {
		return err
	}
	return r.pull(inbox, 1)
}

// wantOrder receives the message that was requested for inbox, and then requests the others.
func (r *replicated) wantOrder(inbox *natsgo.Subscription, want ...uint64) {
	r.t.Helper()
	_, first := r.receive(inbox)
	got := []uint64{first}
	r.check(r.pull(inbox, len(want)-1))
	for range want[1:] {
		_, sequence := r.receive(inbox)
		got = append(got, sequence)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("the messages arrived as %v", got)
	}
}

// A process stops with seven messages, and the quorum stores three more deliveries just after its
// successor has read the report. The leader finds no receiver for those, and queues them first.
func TestOrderWhenTheQuorumFollowsTheReport(t *testing.T) {
	t.Parallel()
	r := newReplicated(t)
	old := r.subscribe("old")
	r.check(r.pull(old, 1))
	r.wantOrder(old, 1, 2, 3, 4, 5, 6, 7)
	var info *jetstream.ConsumerInfo
	r.withoutQuorum(func() { info = r.abandon(3) })
	testwait.Until(t, "the deliveries are stored", func() bool { return r.info().Delivered.Stream == 10 })
	inbox := r.subscribe("new")
	r.check(r.recoverAndPull(info, inbox))
	r.wantOrder(inbox, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)
}

// Here the quorum is slower than the successor, so a second report would lack the deliveries too.
func TestOrderWhenTheQuorumIsSlow(t *testing.T) {
	t.Parallel()
	r := newReplicated(t)
	old := r.subscribe("old")
	r.check(r.pull(old, 1))
	first, _ := r.receive(old)
	r.check(first.AckSync(natsgo.AckWait(testmosquitto.Patience)))
	inbox, acks := r.subscribe("new"), r.subscribe("$JS.ACK.IN.c.1.0.>")
	pulled := make(chan error, 1)
	r.withoutQuorum(func() {
		info := r.abandon(3)
		go func() { pulled <- r.recoverAndPull(info, inbox) }()
		testwait.Until(t, "the successor waits for the quorum, or has been assigned a newer message", func() bool {
			waits, _, _ := acks.Pending()
			return waits > 0 || r.info().NumAckPending > 3
		})
	})
	r.check(<-pulled)
	r.wantOrder(inbox, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)
}

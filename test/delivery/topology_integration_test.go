//go:build integration

package delivery

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

var (
	topologies    = flag.Int("topologies", 4, "number of random topologies")
	firstTopology = flag.Uint64("topologies.seed", 1, "seed of the first one")
)

// maxRoutes keeps a reply, which carries the marks of two journeys, below the hop limit.
const maxRoutes = 8

// TestIntegrationRandomTopologies connects two to four brokers with two to four bridges, whose routes
// may form cycles, and disturbs them while messages flow. Every message must reach every broker to
// which routes lead, and until it has, some bridge must report a problem.
func TestIntegrationRandomTopologies(t *testing.T) {
	t.Parallel()
	for i := range uint64(*topologies) {
		seed := *firstTopology + i
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			w := newTopology(t, seed)
			steps := []func(*site){w.edit, w.edit, w.restart, w.cut, w.slowDown, w.refuse, w.freeze}
			if soak {
				steps = slices.Repeat(steps, 3)
			}
			for _, i := range w.rand.Perm(len(steps)) {
				steps[i](pick(w.rand, w.sites))
				w.publish(3)
			}
			w.finish()
			w.loseSession()
		})
	}
}

func pick[T any](r *rand.Rand, all []T) T { return all[r.IntN(len(all))] }

// topology is a set of brokers and bridges, and the messages that each broker must receive.
type topology struct {
	t     *testing.T
	rand  *rand.Rand
	nodes []*node
	sites []*site
	sent  int
}

// node is a Mosquitto broker, or a NATS server with a stream.
type node struct {
	addr     string
	client   *testmosquitto.Client // nil for NATS
	js       jetstream.JetStream
	stream   *ledger // what the stream has stored
	expected []string
}

// site is one bridge.
type site struct {
	*ledger
	id      int
	options run.Options
	links   map[int]*testmosquitto.Proxy // by node
	routes  []*edge
}

// edge is a route for the topics t/CLASS/x.
type edge struct {
	from, to int
	class    string // a, b or +
	wide     bool   // the filter ends in # instead of +
	inFlight int
}

func newTopology(t *testing.T, seed uint64) *topology {
	w := &topology{t: t, rand: rand.New(rand.NewPCG(seed, 0))}
	withStream := seed%2 == 0
	for i := range 2 + w.rand.IntN(3) {
		if i == 0 && withStream {
			n := &node{addr: startNATS(t, "jetstream {}").addr, stream: &ledger{t: t}}
			n.js = dialNATS(t, n.addr)
			consumer, err := createStream(t, n.js, "t", 1).OrderedConsumer(t.Context(), jetstream.OrderedConsumerConfig{})
			check(t, err)
			reading, err := consumer.Consume(func(m jetstream.Msg) { n.stream.arrive(m.Data()) })
			check(t, err)
			t.Cleanup(reading.Stop)
			w.nodes = append(w.nodes, n)
			continue
		}
		addr := mosquitto(t).Addr
		w.nodes = append(w.nodes, &node{addr: addr, client: testmosquitto.Dial(t, addr, "t/#")})
	}
	count := 2 + w.rand.IntN(3)
	for id := range count {
		s := &site{id: id, links: map[int]*testmosquitto.Proxy{}}
		if withStream { // otherwise all have the default name
			s.options.Origin = fmt.Sprint("site", id)
		}
		for range 1 + w.rand.IntN(maxRoutes/count) {
			ends := w.rand.Perm(len(w.nodes))
			e := &edge{from: ends[0], to: ends[1], class: pick(w.rand, []string{"a", "b", "+", "+"}), inFlight: 64}
			if len(s.routes)%2 == 1 && w.rand.IntN(3) > 0 { // a two-way pair
				e.from, e.to = s.routes[len(s.routes)-1].to, s.routes[len(s.routes)-1].from
			}
			s.routes = append(s.routes, e)
			for _, n := range []int{e.from, e.to} {
				if s.links[n] == nil {
					s.links[n] = testmosquitto.NewProxy(t, w.nodes[n].addr)
				}
			}
		}
		s.ledger = newSite(t, s.options)
		w.apply(s)
		s.connect()
		w.sites = append(w.sites, s)
		t.Logf("bridge %d:\n%s", id, w.document(s))
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("missing: %v", w.missing())
		}
	})
	return w
}

func (w *topology) document(s *site) string {
	var text strings.Builder
	text.WriteString("bridge: {drain_timeout: 300ms}\nsessions:\n")
	for i, n := range w.nodes {
		switch link := s.links[i]; {
		case link == nil:
		case n.client == nil:
			fmt.Fprintf(&text, "  - {id: n%d, %s}\n", i, natsAt(link.Addr))
		default:
			fmt.Fprintf(&text, "  - {id: n%d, %s, keep_alive: 3s}\n", i, durableAt(link.Addr, fmt.Sprint("site", s.id)))
		}
	}
	text.WriteString("routes:\n")
	for i, e := range s.routes {
		filter := "t/" + e.class + "/+"
		if e.wide {
			filter = "t/" + e.class + "/#"
		}
		if w.nodes[e.from].client == nil {
			filter = strings.NewReplacer("/", ".", "+", "*", "#", ">").Replace(filter)
		}
		fmt.Fprintf(&text, "  - {id: r%d, from: {session: n%d, topic: %q}, to: {session: n%d, topic: \"{topic}\"}, in_flight: %d}\n",
			i, e.from, filter, e.to, e.inFlight)
	}
	return text.String()
}

func (w *topology) apply(s *site) { s.apply("%s", w.document(s)) }

func (w *topology) publish(count int) {
	for range count {
		w.publishAt(w.rand.IntN(len(w.nodes)), pick(w.rand, []string{"a", "b"}))
	}
}

// publishAt sends a new message. Some are replies, with the properties of a forwarded request.
func (w *topology) publishAt(at int, class string) {
	w.sent++
	n, id := w.nodes[at], fmt.Sprint("request", w.sent)
	isReply, choice := w.rand.IntN(3) == 0, w.rand.Int()
	if n.client == nil {
		_, err := n.js.Publish(w.t.Context(), "t."+class+".x", []byte(id))
		check(w.t, err)
	} else if got := n.client.Got(); isReply && len(got) > 0 && strings.HasPrefix(string(got[choice%len(got)].Payload), "request") {
		id = fmt.Sprint("reply", w.sent)
		publishWith(n.client, "t/"+class+"/x", id, got[choice%len(got)])
	} else {
		n.client.Publish("t/"+class+"/x", id)
	}
	for _, i := range w.reachable(at, class) {
		w.nodes[i].expected = append(w.nodes[i].expected, id)
	}
}

func (w *topology) reachable(from int, class string) []int {
	reached := []int{from}
	for i := 0; i < len(reached); i++ {
		for _, s := range w.sites {
			for _, e := range s.routes {
				if e.from == reached[i] && (e.class == "+" || e.class == class) && !slices.Contains(reached, e.to) {
					reached = append(reached, e.to)
				}
			}
		}
	}
	return reached
}

// publishThrough sends messages that e must take.
func (w *topology) publishThrough(e *edge) {
	for range 3 {
		w.publishAt(e.from, strings.Replace(e.class, "+", "a", 1))
	}
}

func (n *node) arrivals() (ids []string) {
	if n.client == nil {
		return n.stream.arrivals()
	}
	for _, p := range n.client.Got() {
		ids = append(ids, string(p.Payload))
	}
	return ids
}

func (w *topology) missing() (all []string) {
	for i, n := range w.nodes {
		arrived := map[string]bool{}
		for _, id := range n.arrivals() {
			arrived[id] = true
		}
		for _, id := range n.expected {
			if !arrived[id] {
				all = append(all, fmt.Sprintf("%s at n%d", id, i))
			}
		}
	}
	return all
}

// deliveredOrReported is the property that must hold while s is disturbed.
func (w *topology) deliveredOrReported(s *site) {
	w.t.Helper()
	until(w.t, "every message arrives, or the bridge reports a problem", func() bool {
		return len(w.missing()) == 0 || s.problems() != ""
	})
}

// edit changes a route's filter and window while messages flow, sometimes without its target.
func (w *topology) edit(s *site) {
	e := pick(w.rand, s.routes)
	w.t.Logf("bridge %d: edit the route from n%d to n%d after message %d", s.id, e.from, e.to, w.sent)
	if target := s.links[e.to]; w.rand.IntN(2) == 0 {
		target.Refuse(true)
		target.Cut()
		defer target.Refuse(false)
	}
	w.publishThrough(e)
	e.wide, e.inFlight = !e.wide, pick(w.rand, []int{4, 64})
	var editing sync.WaitGroup
	editing.Go(func() { w.apply(s) })
	for range 4 {
		w.publishThrough(e)
		<-time.After(20 * time.Millisecond) // spreads the messages over the change
	}
	editing.Wait()
}

func (w *topology) restart(s *site) {
	if loss := s.Status().Loss; loss != "" { // the next process would not know
		w.t.Errorf("bridge %d: %s", s.id, loss)
	}
	w.t.Logf("bridge %d: restart after message %d", s.id, w.sent)
	w.publishThrough(pick(w.rand, s.routes))
	s.restart(s.options)
	w.publishThrough(pick(w.rand, s.routes))
	w.apply(s)
}

// link returns one of a bridge's routes, and the link to its source or target.
func (w *topology) link(s *site, action string) (*edge, *testmosquitto.Proxy) {
	e := pick(w.rand, s.routes)
	n := pick(w.rand, []int{e.from, e.to})
	w.t.Logf("bridge %d: %s the link to n%d after message %d", s.id, action, n, w.sent)
	return e, s.links[n]
}

func (w *topology) cut(s *site) {
	e, link := w.link(s, "cut")
	link.Pause(func() {
		w.publishThrough(e)
		link.Reset()
	})
}

func (w *topology) slowDown(s *site) {
	e, link := w.link(s, "slow down")
	link.Throttle(20_000)
	link.Cut()
	w.publishThrough(e)
}

func (w *topology) refuse(s *site) {
	e, link := w.link(s, "refuse")
	link.Refuse(true)
	defer link.Refuse(false)
	link.Cut()
	w.publishThrough(e)
	w.deliveredOrReported(s)
}

// freeze leaves the connections open, so only the lack of progress can reveal the problem.
func (w *topology) freeze(s *site) {
	s.recovers()
	e, link := w.link(s, "freeze")
	link.Pause(func() {
		w.publishThrough(e)
		w.deliveredOrReported(s)
	})
}

// finish checks that everything arrives and traffic ends. A loop that only the hop limit ends would
// degrade a bridge.
func (w *topology) finish() {
	until(w.t, "every message arrives", func() bool { return len(w.missing()) == 0 })
	total, changed := 0, time.Now()
	until(w.t, "the traffic ends", func() bool {
		now := 0
		for _, n := range w.nodes {
			now += len(n.arrivals())
		}
		if now != total {
			total, changed = now, time.Now()
		}
		return time.Since(changed) > time.Second
	})
	for _, s := range w.sites {
		s.recovers()
	}
	w.t.Logf("%d messages, %d arrivals", w.sent, total)
}

// loseSession discards a durable session with its queue, which its bridge must report.
func (w *topology) loseSession() {
	for _, s := range w.sites {
		for _, e := range s.routes {
			if w.nodes[e.from].client == nil {
				continue
			}
			s.restart(s.options)
			w.publishThrough(e)
			cleanStart := newSite(w.t, run.Options{})
			cleanStart.apply("sessions: [{id: a, %s, client_id: site%d}]", cleanAt(w.nodes[e.from].addr), s.id).connect()
			cleanStart.stop()
			w.apply(s)
			s.degrades("no longer had the durable session")
			return
		}
	}
}

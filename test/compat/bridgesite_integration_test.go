//go:build integration && realdrills

package compat

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/host"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testnats"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// bridgeSite is the processes of one bridge between two Mosquitto brokers and a NATS server, with default
// limits at the sources.
type bridgeSite struct {
	t              *testing.T
	dir            string
	source, target *testmosquitto.Broker
	stream         jetstream.JetStream
	broken         *testmosquitto.Proxy // to the broker that is down, if any
	header         string               // the document's bridge settings
	body           string               // the rest of the document, before any edit
	words          *strings.Replacer
	members        []*bridgeMember
}

type bridgeMember struct {
	gdn
	url, args string
	stop      func()
}

// newBridgeSite starts one process for each binary. With cluster settings they form a cohort, whose first member
// coordinates. down names a broker that they cannot reach.
func newBridgeSite(t *testing.T, cluster, down string, binaries ...string) *bridgeSite {
	s := &bridgeSite{t: t, dir: t.TempDir(), body: drillDocument}
	words := s.startBrokers()
	if down != "" {
		s.broken = testmosquitto.NewProxy(t, words[down])
		s.broken.Refuse(true)
		words[down] = s.broken.Addr
	}
	s.startMembers(words, cluster, binaries...)
	return s
}

// startMembers starts the processes. words holds the brokers' addresses.
func (s *bridgeSite) startMembers(words map[string]string, cluster string, binaries ...string) {
	t := s.t
	pairs := []string{"DURABLE", "clean_start: false, session_expiry: 1h", "EXCLUSIVE", fmt.Sprint("exclusive: ", cluster != "")}
	for word, address := range words {
		pairs = append(pairs, word, address)
	}
	s.words = strings.NewReplacer(pairs...)
	var stores string
	if cluster != "" {
		s.header = "bridge: {deployment_mode: clustered, cluster: {rollout: coordinated, members: [m0, m1, m2], " + cluster + "}}\n"
		stores = fmt.Sprintf("--rollout-store sqlite:%s/rollouts.db --lease-store sqlite:%[1]s/leases.db", s.dir)
		newGDN(t, binaries[len(binaries)-1]).run("bridge migrate " + stores)
	}
	for i, binary := range binaries {
		addr := freeAddr(t)
		m := &bridgeMember{url: "http://" + addr, args: fmt.Sprintf("bridge --source file:bridge.yaml --member-id m%d --listen %s %s", i, addr, stores)}
		m.gdn = newGDN(t, binary).with("GUARDYN_BRIDGE_TOKEN=secret", "GUARDYN_BRIDGE_URL="+m.url)
		m.pid = new(int)
		for _, user := range drillUsers {
			writeFile(t, m.dir, user, "username: "+user+"\npassword: right")
		}
		writeFile(t, m.dir, "wrong", wrongLogin)
		writeFile(t, m.dir, "bridge.yaml", s.document())
		m.launch()
		s.members = append(s.members, m)
	}
}

var drillUsers = []string{"reader", "colleague", "outsider", "half", "writer"}

const wrongLogin = "username: reader\npassword: wrong"

// startBrokers returns the addresses for the words in drillDocument and its edits.
func (s *bridgeSite) startBrokers() map[string]string {
	t, alias := s.t, freeAddr(s.t)
	writeFile(t, s.dir, "permissions", drillPermissions)
	writeFile(t, s.dir, "passwords", strings.Join(drillUsers, ":right\n")+":right\n")
	_, err := tool(s.dir, "mosquitto_passwd", "-U", "passwords")
	check(t, err)
	config := fmt.Sprintf("persistence false\nmax_queued_messages 1000\nacl_file %s/permissions\npassword_file %[1]s/passwords", s.dir)
	s.source = testmosquitto.Start(t, config)
	// On a busy machine, the drill's own subscriber would overflow the target's default queue.
	s.target = testmosquitto.Start(t, config, "max_queued_messages 0", fmt.Sprintf("listener %d 127.0.0.1", netip.MustParseAddrPort(alias).Port()))
	streams := testnats.Start(t, &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: s.dir})
	t.Cleanup(func() { streams.Shutdown(); streams.WaitForShutdown() })
	nc, err := nats.Connect(streams.ClientURL(), nats.Timeout(timeout))
	check(t, err)
	t.Cleanup(nc.Close)
	s.stream, err = jetstream.New(nc, jetstream.WithDefaultTimeout(timeout))
	check(t, err)
	_, err = s.stream.CreateStream(t.Context(), jetstream.StreamConfig{Name: "ev", Subjects: []string{"ev.>"}})
	check(t, err)
	return map[string]string{"SOURCE": s.source.Addr, "TARGET": s.target.Addr, "ALIAS": alias, "STREAM": streams.Addr().String(), "CLOSED": freeAddr(t)}
}

func (s *bridgeSite) document(replace ...string) string {
	return s.header + s.words.Replace(strings.NewReplacer(replace...).Replace(s.body))
}

// put saves an edit through m, and returns the command's output and exit code.
func (s *bridgeSite) put(m *bridgeMember, flags string, replace ...string) (string, int) {
	writeFile(s.t, m.dir, "next.yaml", s.document(replace...))
	cmd := m.command(s.t.Context(), "bridge put next.yaml "+flags)
	out, _ := cmd.CombinedOutput() // the exit code describes the error
	return string(out), cmd.ProcessState.ExitCode()
}

// awaitSessions waits until every session has converged, and some member reads from the source.
func (s *bridgeSite) awaitSessions() {
	testwait.Until(s.t, "the sessions converge", func() bool {
		var reading bool
		for _, m := range s.members {
			for _, x := range m.status().Sessions {
				if !x.Converged {
					return false
				}
				reading = reading || (x.ID == "plant" && x.State == bridge.Connected)
			}
		}
		return reading
	})
}

func (m *bridgeMember) launch() { m.stop = m.start(m.args, m.url+"/readyz") }

func (m *bridgeMember) status() host.Status {
	body, err := request("GET", m.url+"/deephealth", "", nil)
	check(m.t, err)
	return decode[host.Status](m.t, body)
}

// publish sends readings at the given rate, and two events a second. stop returns their topics by payload.
// With slowSensors, a round of 40 sensors at the start of each minute replaces the steady readings.
func (s *bridgeSite) publish(perSecond int) (stop func() map[string]string) {
	ctx, cancel := context.WithCancel(s.t.Context())
	client, sent := mqtt.NewClient(mqtt.NewClientOptions().AddBroker(s.source.URL())), map[string]string{}
	await := func(token mqtt.Token) {
		if !token.WaitTimeout(timeout) || token.Error() != nil {
			s.t.Errorf("the source does not accept the publisher: %v", token.Error())
		}
	}
	await(client.Connect())
	s.t.Cleanup(func() { client.Disconnect(0) })
	var work sync.WaitGroup
	work.Go(func() {
		began := time.Now()
		var last mqtt.Token // to wait for each would lower the rate on a busy machine
		for n := 0; n == 0 || ctx.Err() == nil; n++ {
			<-time.After(time.Until(began.Add(time.Duration(n) * time.Second / time.Duration(perSecond))))
			reading, event := fmt.Sprintf(`{"c": 20, "n": %d}`, n), fmt.Sprint("event ", n)
			sensor := fmt.Sprintf("%c", 'a'+n%2)
			turn := n % (60 * perSecond)
			if *slowSensors && turn > 0 {
				sensor = fmt.Sprint("b", turn)
			}
			if !*slowSensors || turn < 40 {
				sent[reading] = "plant/" + sensor + "/temp"
				last = client.Publish(sent[reading], 1, false, reading)
			}
			if n%(perSecond/2) == 0 {
				sent[event] = "ev.door"
				_, err := s.stream.PublishAsync(sent[event], []byte(event))
				check(s.t, err)
			}
		}
		s.t.Logf("published %.0f messages a second", float64(len(sent))/time.Since(began).Seconds())
		await(last)
	})
	s.t.Cleanup(work.Wait)
	return func() map[string]string {
		cancel()
		work.Wait()
		return sent
	}
}

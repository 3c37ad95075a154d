//go:build integration && realdrills

package compat

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"
	mqtt "github.com/eclipse/paho.mqtt.golang"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

var backlogBinary = flag.String("backlog-binary", "", "run the bridge's backlog drills with this gdn instead of this build")

// TestIntegrationBacklogDrills counts numbered messages at a subscriber of the target, while a trial,
// a slow target or a dead one holds them up. Only the last needs more than the default queue at the source.
func TestIntegrationBacklogDrills(t *testing.T) {
	binary := *backlogBinary
	if binary == "" {
		binary = current(t)
	}
	drills := map[string]func(*backlogSite){"slow target": (*backlogSite).slowTarget, "shutdown": (*backlogSite).shutdown}
	for name, c := range holdCases {
		drills["hold "+name+" on Mosquitto"] = c.drill
		c.window = 32
		drills["hold "+name+" with window 32"] = c.drill
	}
	drills["rare events"] = (*backlogSite).rareEvents
	drills["download"] = (*backlogSite).download
	drills["memory of 12"] = func(s *backlogSite) { s.deadTarget(12, 3400, false) }
	drills["memory of 12 two-way"] = func(s *backlogSite) { s.deadTarget(12, 3400, true) }
	drills["memory of 200"] = func(s *backlogSite) { s.deadTarget(197, 300, false) }
	for name, drill := range drills {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			drill(newBacklogSite(t, binary))
		})
	}
}

const (
	backlogDocument = `version: 1
sessions:
  - {id: plant, kind: mqtt, url: "mqtt://SOURCE", DURABLE, EXCLUSIVE}
  - {id: cloud, kind: mqtt, url: "mqtt://TARGET"}
routes:
  - {id: temps, from: {session: plant, topic: in}, to: {session: cloud, topic: out/temps}}
`
	defaultLimits = "persistence false\nmax_queued_messages 1000\nset_tcp_nodelay true"
)

type backlogSite struct {
	*bridgeSite
	binary string
	odd    atomic.Int64 // how many of the next readings lack their value

	mu      sync.Mutex
	arrived map[string]bool // by topic and number
}

func newBacklogSite(t *testing.T, binary string) *backlogSite {
	s := &bridgeSite{t: t, dir: t.TempDir(), body: backlogDocument}
	s.source = testmosquitto.Start(t, defaultLimits)
	s.target = testmosquitto.Start(t, defaultLimits)
	return &backlogSite{bridgeSite: s, binary: binary, arrived: map[string]bool{}}
}

// start runs one bridge, or three members if there are cluster settings.
func (s *backlogSite) start(source, target, cluster string) {
	binaries := []string{s.binary}
	if cluster != "" {
		binaries = slices.Repeat(binaries, 3)
	}
	s.startMembers(map[string]string{"SOURCE": source, "TARGET": target}, cluster, binaries...)
	s.awaitSessions()
	if cluster != "" {
		<-time.After(15 * time.Second) // until there is a coordinator
	}
}

func (s *backlogSite) await(token mqtt.Token) {
	if !token.WaitTimeout(timeout) || token.Error() != nil {
		s.t.Errorf("the broker does not serve the drill's client: %v", token.Error())
	}
}

func (s *backlogSite) dial(b *testmosquitto.Broker) mqtt.Client {
	client := mqtt.NewClient(mqtt.NewClientOptions().AddBroker(b.URL()))
	s.await(client.Connect())
	s.t.Cleanup(func() { client.Disconnect(0) })
	return client
}

// subscribe records the target's messages, and takes the given time for each.
func (s *backlogSite) subscribe(qos byte, each time.Duration) {
	var due time.Time
	s.await(s.dial(s.target).Subscribe("out/#", qos, func(_ mqtt.Client, m mqtt.Message) {
		if time.Since(due) > 100*time.Millisecond { // it was idle, not just woken late
			due = time.Now()
		}
		due = due.Add(each)
		<-time.After(time.Until(due))
		number, _, _ := strings.Cut(string(m.Payload()), ",")
		s.mu.Lock()
		defer s.mu.Unlock()
		s.arrived[m.Topic()+" "+number] = true
	}))
}

func (s *backlogSite) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.arrived)
}

// expect waits for as long as messages keep arriving, and fails if some are missing.
func (s *backlogSite) expect(want int) {
	for before := -1; s.count() < want && s.count() != before; {
		before = s.count()
		<-time.After(12 * time.Second)
	}
	s.t.Logf("%d of %d messages arrived", s.count(), want)
	if s.count() < want {
		s.t.Errorf("%d messages are lost", want-s.count())
	}
}

// stream publishes numbered readings. stop returns how many.
func (s *backlogSite) stream(perSecond int) (stop func() int) {
	ctx, cancel := context.WithCancel(s.t.Context())
	client, sent := s.dial(s.source), make(chan int, 1)
	go func() {
		n := 0
		for began := time.Now(); ctx.Err() == nil; n++ {
			<-time.After(time.Until(began.Add(time.Duration(n) * time.Second / time.Duration(perSecond))))
			field := "c"
			if s.odd.Add(-1) >= 0 {
				field = "f"
			}
			client.Publish("in", 1, false, fmt.Sprintf(`{"n": %d, %q: 20}`, n, field))
		}
		sent <- n
	}()
	return func() int {
		cancel()
		return <-sent
	}
}

// grantWindow lowers the Receive Maximum in CONNECT, as a broker with a window of its own does.
func grantWindow(window uint16) testmosquitto.Relay {
	return func(server io.Writer, client io.Reader) {
		first, err := packets.ReadPacket(client)
		if err != nil {
			return
		}
		first.Content.(*packets.Connect).Properties.ReceiveMaximum = &window
		if _, err := first.Content.WriteTo(server); err == nil {
			_, _ = io.Copy(server, client)
		}
	}
}

// A holdCase adds a filter on trial.
type holdCase struct {
	rate       int
	soak       string
	window     uint16 // 0 for the one that the bridge announces
	filter     string
	odd        int64 // readings that fail, from the second second of the trial
	deadLetter bool
	reverted   bool
}

var holdCases = map[string]holdCase{
	"busy":                     {rate: 250, odd: 1, deadLetter: true},
	"long":                     {rate: 25, soak: "90s", odd: 1, deadLetter: true},
	"quiet":                    {rate: 1, odd: 1, deadLetter: true},
	"busy without dead_letter": {rate: 250, odd: 1, reverted: true},
	"long without dead_letter": {rate: 25, soak: "90s", odd: 1, reverted: true},
	"all fail":                 {rate: 250, odd: 1 << 30, deadLetter: true, reverted: true},
	"a fifth fail": {
		rate: 250, filter: "int(payload.n) % 5 > 0 || payload.c > 0.0", odd: 1 << 30, deadLetter: true, reverted: true,
	},
}

func (c holdCase) drill(s *backlogSite) {
	source := testmosquitto.NewProxy(s.t, s.source.Addr)
	if c.window > 0 {
		source.SetRelay(grantWindow(c.window))
	}
	if c.deadLetter {
		s.body = strings.Replace(s.body, "id: temps", `id: temps, dead_letter: {file: "file:dead.jsonl"}`, 1)
	}
	s.start(source.Addr, s.target.Addr, "confirm_window: 3m, soak: "+cmp.Or(c.soak, "10s"))
	s.subscribe(1, time.Second/time.Duration(2*c.rate))
	stop := s.stream(c.rate)
	<-time.After(3 * time.Second)
	var out string
	var code int
	var saving sync.WaitGroup
	saving.Go(func() {
		filter := fmt.Sprintf("id: temps, filter: %q", cmp.Or(c.filter, "payload.c > 0.0"))
		out, code = s.put(s.members[2], "--wait", "id: temps", filter)
	})
	testwait.Until(s.t, "the trial begins", func() bool { return s.members[0].status().Rollout.ConfirmPending })
	<-time.After(time.Second)
	s.odd.Store(c.odd)
	began := time.Now()
	saving.Wait()
	s.t.Logf("exit code %d, %.1fs after the odd reading: %s", code, time.Since(began).Seconds(), out)
	<-time.After(3 * time.Second)
	sent, letters := stop(), 0
	for _, m := range s.members {
		data, _ := os.ReadFile(filepath.Join(m.dir, "dead.jsonl")) // absent without a letter
		letters += strings.Count(string(data), "\n")
	}
	counted := letters == 0 || strings.Contains(out, fmt.Sprintf("left %d dead letter", letters))
	if (code != 0) != c.reverted || !counted {
		s.t.Errorf("want reverted = %t, and a count of %d letters", c.reverted, letters)
	}
	s.expect(sent - letters)
}

func (s *backlogSite) rareEvents() {
	source := testmosquitto.NewProxy(s.t, s.source.Addr)
	source.SetRelay(grantWindow(32))
	s.start(source.Addr, s.target.Addr, "confirm_window: 90s")
	s.subscribe(1, 0)
	stops := make(chan func() int, 1)
	time.AfterFunc(3*time.Second, func() { stops <- s.stream(250) }) // the replay would stop the edit earlier
	m := s.members[2]
	out, _ := s.put(m, "--wait", "id: temps", `id: temps, filter: "int(payload.n) % 15000 == 14999"`)
	stop := <-stops
	s.expect(stop())
	command := regexp.MustCompile(`bridge put .*--accept=\S+`).FindString(out)
	if s.t.Log(out); command == "" {
		s.t.Fatal("the result offers no command")
	}
	stop = s.stream(250)
	defer stop()
	s.t.Log(m.run(strings.ReplaceAll(command, "'", "")))
}

// download sends a command through a session that receives a backlog over a slow link.
func (s *backlogSite) download() {
	s.body += "  - {id: commands, from: {session: cloud, topic: command}, to: {session: plant, topic: back}}\n"
	source := testmosquitto.NewProxy(s.t, s.source.Addr)
	source.Throttle(30_000)
	s.start(source.Addr, s.target.Addr, "")
	client := s.dial(s.source)
	for range 900 {
		s.await(client.Publish("in", 1, false, make([]byte, 1700)))
	}
	s.await(s.dial(s.target).Publish("command", 1, false, "stop"))
	testwait.Until(s.t, "health names the backlog", func() bool {
		return strings.Contains(fmt.Sprint(s.members[0].status().Degraded), "session plant is downloading")
	})
}

func (s *backlogSite) slowTarget() {
	s.body = strings.Replace(s.body, "id: cloud", "id: cloud, publish_rate: 100", 1)
	s.start(s.source.Addr, s.target.Addr, "confirm_window: 90s")
	s.subscribe(1, 0)
	stop, began := s.stream(250), time.Now()
	for !strings.Contains(fmt.Sprint(s.members[0].status().Degraded), "backlog") {
		if <-time.After(time.Second); time.Since(began) > 90*time.Second {
			s.t.Fatal("health is still good")
		}
	}
	s.t.Logf("degraded after %.0fs; the first message is 30s late after 50s", time.Since(began).Seconds())
	out, code := s.put(s.members[2], "--wait", "publish_rate: 100", "publish_rate: 600")
	if s.t.Log(out); code != 0 {
		s.t.Errorf("the repair exits with %d", code)
	}
	s.expect(stop())
}

func (s *backlogSite) shutdown() {
	s.body = strings.NewReplacer("id: cloud", "id: cloud, publish_rate: 100", "DURABLE", "clean_start: true").Replace(s.body)
	s.start(s.source.Addr, s.target.Addr, "")
	s.subscribe(1, 0)
	stop := s.stream(250)
	<-time.After(5 * time.Second)
	sent := stop()
	s.members[0].stop()
	s.expect(sent)
}

var peakMemory = regexp.MustCompile(`VmHWM:\s*(.*)`)

// deadTarget gives each of the sources a backlog of 10 kB messages, in a process that dies at 512 MiB.
func (s *backlogSite) deadTarget(sources, messages int, twoWay bool) {
	limited := filepath.Join(s.dir, "limited")
	check(s.t, os.WriteFile(limited, fmt.Appendf(nil, "#!/bin/sh\nulimit -d 524288\nexec %s \"$@\"\n", s.binary), 0o700))
	s.binary = limited
	s.source = testmosquitto.Start(s.t, "persistence false") // with a queue for the whole outage
	dead := testmosquitto.NewProxy(s.t, s.target.Addr)
	sessions := fmt.Sprintf("  - {id: dead, kind: mqtt, url: %q}\n", dead.URL())
	for i := range sources {
		sessions += fmt.Sprintf("  - {id: s%d, kind: mqtt, url: \"mqtt://SOURCE\", DURABLE}\n", i)
		s.body += fmt.Sprintf("  - {id: r%d, from: {session: s%[1]d, topic: large}, to: {session: dead, topic: out/%[1]d}}\n", i)
		if twoWay {
			s.body += fmt.Sprintf("  - {id: c%d, from: {session: cloud, topic: c%[1]d}, to: {session: s%[1]d, topic: back}}\n", i)
		}
	}
	s.body = strings.Replace(s.body, "routes:", sessions+"routes:", 1)
	s.start(s.source.Addr, s.target.Addr, "")
	s.subscribe(0, 0) // the default queue of a QoS 1 subscriber is too small for the burst
	dead.Refuse(true)
	dead.Cut()
	client, m := s.dial(s.source), s.members[0]
	for n := range messages {
		s.await(client.Publish("large", 1, false, fmt.Sprintf("%d,%10000s", n, "")))
	}
	report := func(phase string) {
		status := readFile(s.t, fmt.Sprint("/proc/", *m.pid), "status")
		connects := m.status().Sessions[3].Connects
		s.t.Logf("%s: peak of %s resident, %d connection(s) of a source", phase, peakMemory.FindStringSubmatch(status)[1], connects)
	}
	for n, phase := range []string{"outage", "restart"} {
		if n > 0 {
			m.stop()
			m.launch()
		}
		<-time.After(15 * time.Second)
		report(phase)
		s.await(client.Publish("in", 1, false, phase))
		s.expect(n + 1) // the route of the other session keeps flowing
	}
	dead.Refuse(false)
	s.expect(2 + sources*messages)
	report("caught up")
}

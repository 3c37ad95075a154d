//go:build integration && realdrills

package compat

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"
	mqtt "github.com/eclipse/paho.mqtt.golang"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// TestIntegrationGuideDrills counts numbered readings at a subscriber, with the settings of the bridge
// guide, and with Mosquitto's default queue instead.
func TestIntegrationGuideDrills(t *testing.T) {
	binary := *backlogBinary
	if binary == "" {
		binary = current(t)
	}
	drills := map[string]func(*guideSite){}
	for name, c := range outageCases {
		drills[name] = c.drill
	}
	for name, c := range trialCases {
		drills["guide trial "+name] = c.drill
	}
	for name, drill := range drills {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			site := &bridgeSite{t: t, dir: t.TempDir()}
			drill(&guideSite{backlogSite: &backlogSite{bridgeSite: site, binary: binary}, seen: map[int]bool{}, newest: map[string]int{}})
		})
	}
}

// guideQueueLimit is the setting that the guide adds to its first document.
const guideQueueLimit = "queue_limit: 100000"

// guideFile returns what the guide shows as the content of an example.
func guideFile(t *testing.T, name string) string {
	guide := readFile(t, "../../docs/guide", "bridge.md")
	shown := regexp.MustCompile(`(?ms)^\$ cat examples/` + name + ".*?\n(.*?)^(?:\\$|```)").FindStringSubmatch(guide)
	if shown == nil {
		t.Fatalf("the guide does not show %s", name)
	}
	return strings.NewReplacer("127.0.0.1:11883", "SOURCE", "127.0.0.1:11884", "TARGET").Replace(shown[1])
}

type guideSite struct {
	*backlogSite
	publisher mqtt.Client
	sent      int
	newest    map[string]int // the latest retained reading of each target topic

	// backlogSite.mu guards these.
	seen          map[int]bool
	highest, late int // late counts first arrivals after a higher number
}

type numberedReading struct{ N int }

func (s *guideSite) startBrokers(sourceConfig string) {
	const common = "persistence false\nset_tcp_nodelay true"
	s.source = testmosquitto.Start(s.t, common, sourceConfig)
	s.target = testmosquitto.Start(s.t, common, guideFile(s.t, "mosquitto.conf"))
	s.publisher = s.dial(s.source)
	s.await(s.dial(s.target).Subscribe("temps/#", 0, func(_ mqtt.Client, m mqtt.Message) {
		var r numberedReading
		if err := json.Unmarshal(m.Payload(), &r); err != nil {
			s.t.Error(err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.seen[r.N] && r.N < s.highest {
			s.late++
		}
		s.seen[r.N] = true
		s.highest = max(s.highest, r.N)
	}))
}

// send publishes the next reading, on one of ten topics.
func (s *guideSite) send(size int, retain bool) mqtt.Token {
	sensor := fmt.Sprint(s.sent % 10)
	if retain {
		s.newest["temps/"+sensor] = s.sent
	}
	payload := fmt.Sprintf(`{"n": %d, "c": 20}%*s`, s.sent, size, "")
	s.sent++
	return s.publisher.Publish("plant/"+sensor+"/temp", 1, retain, payload)
}

func (s *guideSite) progress() (arrived, highest, late int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.seen), s.highest, s.late
}

// missing waits for as long as readings keep arriving, and returns how many have not.
func (s *guideSite) missing() int {
	before, since := 0, time.Now()
	for {
		arrived, _, _ := s.progress()
		if arrived > before {
			before, since = arrived, time.Now()
		}
		if arrived == s.sent || time.Since(since) > 20*time.Second {
			return s.sent - arrived
		}
		<-time.After(100 * time.Millisecond)
	}
}

// missingBelow counts the readings before the nth that have not arrived.
func (s *guideSite) missingBelow(n int) (missing int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range n {
		if !s.seen[i] {
			missing++
		}
	}
	return missing
}

// staleValues counts the target's retained values that are not the newest.
func (s *guideSite) staleValues() int {
	stale := maps.Clone(s.newest)
	reader := testmosquitto.Dial(s.t, s.target.Addr, "temps/#")
	<-time.After(time.Second)
	for _, m := range reader.Got() {
		var r numberedReading
		if json.Unmarshal(m.Payload, &r) == nil && stale[m.Topic] == r.N {
			delete(stale, m.Topic)
		}
	}
	return len(stale)
}

// An outageCase publishes a backlog while the target is unreachable, or as a burst on a slow link. Readings
// then continue at 50 a second. The bridge has 12 sources, and the memory of a container of 512 MiB.
type outageCase struct {
	file           string // of the guide; two-brokers.yaml by default
	defaultQueue   bool   // instead of the guide's
	statistics     bool   // the bridge may read $SYS
	messages, size int    // 3,000 of 10 kB by default
	linkRate       int    // bytes a second, for a burst at a single source without an outage
	paced          bool   // the publisher waits for the subscriber, so that no queue overflows
	secondSession  bool   // the route back has its own
	deadTarget     bool   // of another route, for the first reading
	expiring       bool   // the bridge is stopped instead, and a message expires after every 100 readings

	unordered   bool
	connections uint64 // the most that the source may need; 0 means any
}

var outageCases = map[string]outageCase{
	"default hub":                 {defaultQueue: true},
	"default hub with statistics": {defaultQueue: true, statistics: true},
	"default burst":               {defaultQueue: true, linkRate: 1 << 20, unordered: true},
	"default burst with statistics": {
		defaultQueue: true, linkRate: 1 << 20, statistics: true, unordered: true,
	},
	"default dead target":       {defaultQueue: true, messages: 3300, deadTarget: true, unordered: true},
	"default wrap":              {defaultQueue: true, messages: 67_000, size: 1, linkRate: 1 << 30, paced: true, connections: 1},
	"default expiry":            {defaultQueue: true, messages: 950, size: 40_000, expiring: true, unordered: true, connections: 3},
	"guide hub":                 {connections: 1},
	"guide hub with statistics": {statistics: true, connections: 1},
	"guide burst":               {linkRate: 1 << 20, connections: 1},
	"guide two-way":             {file: "two-way.yaml", statistics: true},
	"guide two-way small":       {file: "two-way.yaml", statistics: true, messages: 15_000, size: 1000},
	"guide two-way large":       {file: "two-way.yaml", statistics: true, messages: 8000},
	"guide second session":      {file: "two-way.yaml", statistics: true, messages: 8000, secondSession: true, connections: 1},
}

// configure starts the brokers, and prepares the document and the process.
func (c outageCase) configure(s *guideSite) {
	s.body = guideFile(s.t, cmp.Or(c.file, "two-brokers.yaml"))
	if c.file == "" && !c.defaultQueue {
		s.body = strings.ReplaceAll(s.body, "kind: mqtt", "kind: mqtt, "+guideQueueLimit)
	}
	config := guideFile(s.t, "mosquitto.conf")
	if c.defaultQueue {
		config = "max_queued_messages 1000\n"
	}
	if !c.statistics {
		writeFile(s.t, s.dir, "acl", "topic readwrite #\n")
		config += "acl_file " + filepath.Join(s.dir, "acl")
	}
	s.startBrokers(config)
	addSession := func(id, address string) {
		session := fmt.Sprintf("  - {id: %s, kind: mqtt, url: \"mqtt://%s\", DURABLE}\n", id, address)
		s.body = strings.Replace(s.body, "routes:", session+"routes:", 1)
	}
	if c.secondSession {
		addSession("back", "SOURCE")
		s.body = strings.Replace(s.body, "to: {session: plant", "to: {session: back", 1)
	}
	if c.deadTarget {
		addSession("dead", s.broken.Addr)
		s.body += "  - {id: alarms, from: {session: plant, topic: alarm}, to: {session: dead, topic: alarm}}\n"
	}
	if c.linkRate > 0 {
		return
	}
	for i := range 11 {
		addSession(fmt.Sprint("site", i), "SOURCE")
		s.body += fmt.Sprintf("  - {id: r%d, from: {session: site%[1]d, topic: idle}, to: {session: cloud, topic: idle/%[1]d}}\n", i)
	}
	limited := filepath.Join(s.dir, "limited")
	check(s.t, os.WriteFile(limited, fmt.Appendf(nil, "#!/bin/sh\nGOMEMLIMIT=448MiB exec %s \"$@\"\n", s.binary), 0o700))
	s.binary = limited
}

func (c outageCase) drill(s *guideSite) {
	if c.deadTarget {
		s.broken = testmosquitto.NewProxy(s.t, testmosquitto.Start(s.t).Addr)
	}
	c.configure(s)
	source, uplink := testmosquitto.NewProxy(s.t, s.source.Addr), testmosquitto.NewProxy(s.t, s.target.Addr)
	source.Throttle(c.linkRate)
	source.SetRelay(func(server io.Writer, client io.Reader) {
		<-time.After(150 * time.Millisecond) // the time that a connection takes
		_, _ = io.Copy(server, client)
	})
	s.start(source.Addr, uplink.Addr, "")
	<-time.After(3 * time.Second) // for the first restores
	m := s.members[0]
	if c.deadTarget {
		s.broken.Refuse(true)
		s.broken.Cut()
		s.await(s.publisher.Publish("alarm", 1, false, ""))
	}
	switch {
	case c.expiring:
		m.stop()
	case c.linkRate == 0:
		uplink.Refuse(true)
		uplink.Cut()
	}
	c.publishBacklog(s)
	backlog := s.sent
	<-time.After(3 * time.Second)
	if c.expiring {
		m.launch()
	}
	uplink.Refuse(false)
	for began := time.Now(); time.Since(began) < time.Minute; <-time.After(20 * time.Millisecond) {
		arrived, highest, _ := s.progress()
		if c.expiring && highest < backlog/2 {
			continue // the queue is still full
		}
		if arrived > backlog+500 && arrived > highest {
			break
		}
		if c.deadTarget && highest > backlog+500 {
			s.broken.Refuse(false)
		}
		s.send(0, highest < backlog+20) // only the first ones to pass replace the retained values
	}
	missing := s.missing()
	stale := s.staleValues()
	for began := time.Now(); stale > 0 && time.Since(began) < 45*time.Second; {
		stale = s.staleValues() // a restore can wait for the broker's statistics
	}
	_, _, late := s.progress()
	status := m.status()
	plant := slices.IndexFunc(status.Sessions, func(x bridge.SessionStatus) bool { return x.ID == "plant" })
	connections := status.Sessions[plant].Connects
	downloads := float64(s.source.Count(0, "Sending PUBLISH to plant-bridge (")) / float64(s.sent)
	s.t.Logf("%d sent, %d missing, %d late, %d stale, %d connection(s), sent %.1f times, %d problem(s)",
		s.sent, missing, late, stale, connections, downloads, len(status.Degraded))
	if c.defaultQueue && c.linkRate > 0 {
		// More messages wait than the queue holds, so a reconnect can lose those that arrive during it.
		missing = s.missingBelow(backlog)
		s.t.Logf("%d of the burst are missing", missing)
	}
	if missing+stale > 0 || (late > 0 && !c.unordered) || (c.connections > 0 && connections > c.connections) {
		s.t.Errorf("the result is worse than %+v allows", c)
	}
	if c.deadTarget && late == 0 {
		s.t.Error("the healthy route has waited for the dead target")
	}
}

func (c outageCase) publishBacklog(s *guideSite) {
	expiring, second := testmosquitto.Dial(s.t, s.source.Addr), uint32(1)
	for n := range cmp.Or(c.messages, 3000) {
		published := s.send(cmp.Or(c.size, 10_000), true)
		hundredth := n%100 == 99
		if c.linkRate == 0 || hundredth { // to wait for each would be no burst on a busy machine
			s.await(published)
		}
		if c.paced && hundredth {
			testwait.Until(s.t, "the subscriber follows", func() bool {
				arrived, _, _ := s.progress()
				return s.sent-arrived < 800
			})
		}
		if c.expiring && hundredth {
			expiring.Send(&paho.Publish{Topic: "plant/x/temp", QoS: 1, Properties: &paho.PublishProperties{MessageExpiry: &second}})
		}
	}
}

// A trialCase adds the guide's filter on trial, while some readings lack their value.
type trialCase struct {
	rate, odd int
	replace   []string // in the guide's document
	quiet     bool     // nothing arrives before the trial, as after a restart
	reverted  bool
}

var trialCases = map[string]trialCase{
	"three odd":           {rate: 60, odd: 3},
	"without dead_letter": {rate: 250, odd: 1, replace: []string{`dead_letter: {file: "file:dead.jsonl"}`, ""}},
	"rare events":         {rate: 60, replace: []string{"> 0.0", "> 100.0"}, quiet: true, reverted: true},
	"MQTT 3.1.1":          {rate: 800, odd: 20, replace: oldProtocol},
	"unguarded":           {rate: 800, odd: 200, replace: append([]string{"has(payload.c) && ", ""}, oldProtocol...), reverted: true},
}

var oldProtocol = []string{guideQueueLimit, guideQueueLimit + `, protocol: "3.1.1"`}

func (c trialCase) drill(s *guideSite) {
	s.startBrokers(guideFile(s.t, "mosquitto.conf"))
	s.body = strings.ReplaceAll(guideFile(s.t, "two-brokers.yaml"), "kind: mqtt", "kind: mqtt, exclusive: true, "+guideQueueLimit)
	s.body += "    filter: has(payload.c) && payload.c > 0.0\n    dead_letter: {file: \"file:dead.jsonl\"}\n"
	s.body = strings.NewReplacer(c.replace...).Replace(s.body)
	s.body = strings.Replace(s.body, "filter:", "#filter:", 1)
	s.start(s.source.Addr, s.target.Addr, "confirm_window: 3m, soak: 20s")
	publish := func(d time.Duration) {
		began := time.Now()
		for n := range int(d.Seconds()) * c.rate {
			<-time.After(time.Until(began.Add(time.Duration(n) * time.Second / time.Duration(c.rate))))
			s.send(0, false)
		}
	}
	if !c.quiet {
		publish(2 * time.Second)
		testwait.Until(s.t, "the first readings arrive", func() bool { return s.missing() == 0 })
	}
	var out string
	var code int
	var saving sync.WaitGroup
	saving.Go(func() { out, code = s.put(s.members[2], "--wait", "#filter:", "filter:") })
	if c.quiet {
		<-time.After(5 * time.Second) // the vote must find no message to replay
	}
	publish(6 * time.Second)
	for range c.odd {
		s.publisher.Publish(fmt.Sprintf("plant/%d/temp", s.sent%10), 1, false, `{"n": 0}`)
	}
	publish(20 * time.Second)
	saving.Wait()
	missing := s.missing()
	s.t.Logf("%d sent, %d missing, exit code %d: %s", s.sent, missing, code, out)
	if missing > 0 || (code != 0) != c.reverted {
		s.t.Errorf("want no loss, and reverted = %t", c.reverted)
	}
}

package delivery

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// soak runs the scenarios at full size. Packages mqtt and nats do that in virtual time.
var soak = os.Getenv("GUARDYN_TEST_SOAK") != ""

func slowLink(s *scenario) {
	rate, count, size := 256_000, 1, 30_000
	switch {
	case s.small:
		count, size = 10, reducedSize/2
	case soak && s.js != nil:
		rate, count, size = 32_000, 80, 50_000
	case soak && !s.listener:
		rate, size = 32_000, 3_000_000
		s.protocol += ", keep_alive: 10m" // some brokers count only complete packets
	}
	s.target.SetRelay(func(server io.Writer, client io.Reader) {
		_, _ = io.Copy(server, testmosquitto.Throttle(client, rate))
	})
	s.start("", "")
	began := time.Now()
	for range count {
		s.publish(s.next() + strings.Repeat(" ", size))
	}
	upload := time.Duration(count*size) * time.Second / time.Duration(rate)
	<-time.After(upload - time.Since(began)) // longer than until waits
	s.balance(outcome{})
	if soak || !s.listener && s.js == nil { // NATS redelivers on a busy machine
		s.checkOnce()
	}
	if n := s.Status().Sessions[1].Connects; n != 1 {
		s.t.Errorf("the target connected %d times", n)
	}
	s.t.Logf("%d × %d bytes at %d bytes a second: %s, %d retries", count, size, rate, time.Since(began), s.route().Retried)
}

// dropAbove returns a relay that silently discards PUBLISH packets beyond a limit in any period.
func dropAbove(limit int, period time.Duration, dropped *atomic.Int32) testmosquitto.Relay {
	return func(server io.Writer, client io.Reader) {
		var passed []time.Time
		for r := bufio.NewReader(client); ; {
			first, _ := r.ReadByte()
			length, err := binary.ReadUvarint(r)
			body := make([]byte, length)
			if _, short := io.ReadFull(r, body); err != nil || short != nil {
				return
			}
			if first>>4 == packets.PUBLISH {
				if len(passed) >= limit && time.Since(passed[len(passed)-limit]) < period {
					dropped.Add(1)
					continue
				}
				passed = append(passed, time.Now())
			}
			if _, err := server.Write(slices.Concat(binary.AppendUvarint([]byte{first}, length), body)); err != nil {
				return
			}
		}
	}
}

func quota(s *scenario) {
	backlog, rate, limit, period := 60, 200, 30, 50*time.Millisecond
	if soak {
		backlog, rate, limit, period = 1000, 100, 100, time.Second
	}
	var dropped atomic.Int32
	s.target.SetRelay(dropAbove(limit, period, &dropped))
	s.protocol += fmt.Sprint(", publish_rate: ", rate)
	s.start("", "")
	s.withoutTarget(func() { s.send(backlog) })
	began := time.Now()
	s.balance(outcome{})
	s.t.Logf("%d messages at %d a second: %s, %d dropped and resent", backlog, rate, time.Since(began), dropped.Load())
}

// A session that also publishes cannot stop reading, so its route has to queue the whole burst.
func retainedBurst(s *scenario) {
	const burst = 5000
	addr := s.addr
	if !s.retains {
		addr = testmosquitto.StartInProcess(s.t).Addr
		s.a = mqttAt(addr)
	}
	c := dialMQTT(s.t, addr)
	for i := range burst {
		c.Publish(fmt.Sprintf("state/%s/%d", s.id, i), 0, true, s.next())
	}
	wait(s.t, c.Publish("stored", 1, false, ""))
	s.target.Pause(func() {
		s.apply(`sessions: [{id: a, %s}, {id: b, %s}]
routes:
  - {id: r, from: {session: a, topic: state/%s/+}, to: {session: b, topic: %s}}
  - {id: s%[3]s, from: {session: b, topic: %[5]s}, to: {session: a, topic: back}}`,
			s.a, s.session("b", s.target), s.id, s.topic("out"), s.topic("in"))
		until(s.t, "the burst begins", func() bool { return s.route().InFlight > 0 })
	})
	s.balance(outcome{})
}

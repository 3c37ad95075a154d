package run_test

import (
	"fmt"
	"net"
	"net/netip"
	"testing"

	"github.com/eclipse/paho.mqtt.golang/packets"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

// leaveUnreleased acts as a bridge that is killed between PUBREC and PUBREL.
func leaveUnreleased(t *testing.T, addr string, ids ...uint16) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	requests := []packets.ControlPacket{&packets.ConnectPacket{
		FixedHeader:  packets.FixedHeader{MessageType: packets.Connect},
		ProtocolName: "MQTT", ProtocolVersion: 4, ClientIdentifier: "gdn-b",
	}}
	for _, id := range ids {
		requests = append(requests, &packets.PublishPacket{
			FixedHeader: packets.FixedHeader{MessageType: packets.Publish, Qos: 2}, TopicName: "stale", MessageID: id,
		})
	}
	for _, request := range requests {
		if err := request.Write(conn); err != nil {
			t.Fatal(err)
		}
		if _, err := packets.ReadPacket(conn); err != nil {
			t.Fatal(err)
		}
	}
}

// The MQTT listener of nats-server retains unreleased messages even across a clean session.
func TestUnreleasedMessagesDoNotDisplaceNewOnes(t *testing.T) {
	for _, clean := range []bool{false, true} {
		addr := testmosquitto.FreeAddr(t)
		listener := server.MQTTOpts{Host: "127.0.0.1", Port: int(netip.MustParseAddrPort(addr).Port())}
		_, js := streamWith(t, &server.Options{ServerName: "n", MQTT: listener})
		out, err := js.Conn().SubscribeSync("out")
		if err != nil || js.Conn().Flush() != nil {
			t.Fatal("cannot subscribe:", err)
		}
		leaveUnreleased(t, addr, 1, 2, 3, 65533, 65535)
		source := testmosquitto.StartInProcess(t)
		start(t, run.Options{}, fmt.Sprintf(`sessions:
  - {id: a, kind: mqtt, url: %q}
  - {id: b, kind: mqtt, url: "mqtt://%s", protocol: "3.1.1", clean_start: %v}
routes: [{id: r, from: {session: a, topic: in}, to: {session: b, topic: out, qos: 2}}]
`, source.URL(), addr, clean)).converge()
		in := testmosquitto.Dial(t, source.Addr)
		for i := range 10 {
			in.Publish("in", fmt.Sprint(i))
			if m, err := out.NextMsg(testmosquitto.Patience); err != nil || string(m.Data) != fmt.Sprint(i) {
				t.Fatalf("clean_start %v: message %d is %v, %v", clean, i, m, err)
			}
		}
	}
}

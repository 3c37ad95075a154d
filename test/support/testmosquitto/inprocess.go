package testmosquitto

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/packets"
)

// StartInProcess runs a mochi-mqtt broker until the test ends; it needs no installed program. It
// logs connections and packets in Mosquitto's words, so one test can run against both brokers.
// It ignores Receive Maximum and redelivers in random order. Kill and Restart do not apply to it.
func StartInProcess(t testing.TB) *Broker {
	t.Helper()
	return StartLimited(t, func(*mochi.Capabilities) {})
}

// StartLimited is StartInProcess with capabilities that reduce has changed.
func StartLimited(t testing.TB, reduce func(*mochi.Capabilities)) *Broker {
	t.Helper()
	b := &Broker{more: make(chan struct{})}
	server := mochi.New(&mochi.Options{Logger: slog.New(slog.DiscardHandler)})
	reduce(server.Options.Capabilities)
	if err := server.AddHook(&logHook{broker: b}, nil); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b.Addr = listener.Addr().String()
	var work sync.WaitGroup
	work.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			defer conn.Close() // when the listener closes
			b.log("New connection")
			work.Go(func() { _ = server.EstablishConnection("test", conn) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		work.Wait()
	})
	return b
}

// logHook allows every client and logs what it does.
type logHook struct {
	mochi.HookBase
	broker *Broker
}

func (*logHook) Provides(event byte) bool {
	return slices.Contains([]byte{
		mochi.OnConnectAuthenticate, mochi.OnACLCheck,
		mochi.OnConnect, mochi.OnDisconnect, mochi.OnPacketRead, mochi.OnPacketEncode,
	}, event)
}

func (*logHook) OnConnectAuthenticate(*mochi.Client, packets.Packet) bool { return true }
func (*logHook) OnACLCheck(*mochi.Client, string, bool) bool              { return true }

func (h *logHook) OnConnect(c *mochi.Client, _ packets.Packet) error {
	// Each direction has its own packet identifiers (MQTT 5.0 §2.2.1), but mochi rejects a
	// SUBSCRIBE whose identifier equals that of a message it sent. Keep the two ranges apart.
	for range 1 << 14 {
		if _, err := c.NextPacketID(); err != nil {
			return err
		}
	}
	h.broker.log("New client connected as " + c.ID + " (in process)")
	return nil
}

func (h *logHook) OnDisconnect(c *mochi.Client, _ error, _ bool) {
	h.broker.log("Client " + c.ID + " disconnected")
}

func (h *logHook) OnPacketRead(c *mochi.Client, p packets.Packet) (packets.Packet, error) {
	h.broker.log(fmt.Sprintf("Received %s from %s '%s'", packetName(p), c.ID, p.TopicName))
	p.Properties.ReceiveMaximum = 0 // mochi stalls and reorders once this limit is reached
	return p, nil
}

func (h *logHook) OnPacketEncode(c *mochi.Client, p packets.Packet) packets.Packet {
	if limits, to := h.Opts.Capabilities, &p.Properties; p.FixedHeader.Type == packets.Connack {
		// mochi does not announce these by itself.
		to.MaximumPacketSize = limits.MaximumPacketSize
		to.RetainAvailableFlag, to.SubIDAvailableFlag = limits.RetainAvailable == 0, limits.SubIDAvailable == 0
	}
	h.broker.log(fmt.Sprintf("Sending %s to %s '%s'", packetName(p), c.ID, p.TopicName))
	return p
}

func packetName(p packets.Packet) string {
	return strings.ToUpper(packets.PacketNames[p.FixedHeader.Type])
}

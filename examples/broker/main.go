// Command broker runs two in-memory MQTT brokers for trying out a bridge: a source called plant and
// a destination called cloud.
//
//	broker [-plant ADDRESS] [-cloud ADDRESS] [-deny CLIENT=FILTER]
//
// Each line of standard input has the form "TOPIC TEXT" and is published to plant. Messages that
// arrive at cloud are printed in the same form. The command exits at the end of its input. Nothing
// is persisted, and -deny is the only access control.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"

	mqtt "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/listeners"
	"github.com/mochi-mqtt/server/v2/packets"
)

// queueLimit is how many messages a broker queues for a client. The demo states it as queue_limit.
const queueLimit = 60_000

func main() {
	plant := flag.String("plant", "127.0.0.1:1883", "listen `ADDRESS` of the source broker")
	cloud := flag.String("cloud", "127.0.0.1:1884", "listen `ADDRESS` of the destination broker")
	deny := flag.String("deny", "", "deny a subscription on the destination broker, given as `CLIENT=FILTER`")
	flag.Parse()
	client, filter, ok := strings.Cut(*deny, "=")
	if flag.NArg() > 0 || *deny != "" && !ok {
		fmt.Fprintln(os.Stderr, "usage: broker [-plant ADDRESS] [-cloud ADDRESS] [-deny CLIENT=FILTER]")
		os.Exit(2)
	}
	if err := run(*plant, *cloud, rights{client: client, filter: filter}, os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

// run serves both brokers until the input reaches EOF.
func run(plant, cloud string, r rights, in io.Reader, out io.Writer) error {
	first, err := serve(plant, rights{})
	if err != nil {
		return err
	}
	defer first.Close()
	second, err := serve(cloud, r)
	if err != nil {
		return err
	}
	defer second.Close()
	var printing sync.Mutex
	show := func(_ *mqtt.Client, _ packets.Subscription, p packets.Packet) {
		if strings.HasPrefix(p.TopicName, "$") {
			return // skip the broker's system topics
		}
		printing.Lock()
		defer printing.Unlock()
		fmt.Fprintf(out, "%s %s\n", p.TopicName, p.Payload)
	}
	if err := second.Subscribe("#", 1, show); err != nil {
		return err
	}
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		topic, text, _ := strings.Cut(lines.Text(), " ")
		if err := first.Publish(topic, []byte(text), false, 1); err != nil {
			return fmt.Errorf("publish %q: %w", topic, err)
		}
	}
	return lines.Err()
}

// serve starts a broker, which the caller closes.
func serve(addr string, r rights) (*mqtt.Server, error) {
	limits := mqtt.NewDefaultServerCapabilities()
	limits.MaximumInflight = queueLimit
	limits.MaximumClientWritesPending = queueLimit
	s := mqtt.New(&mqtt.Options{Capabilities: limits, InlineClient: true, Logger: slog.New(slog.DiscardHandler)})
	err := s.AddHook(&r, nil)
	if err == nil {
		err = s.AddListener(listeners.NewTCP(listeners.Config{ID: "mqtt", Address: addr}))
	}
	if err == nil {
		err = s.Serve()
	}
	if err != nil {
		return nil, fmt.Errorf("start broker at %s: %w", addr, err)
	}
	return s, nil
}

// rights is an ACL hook that allows everything except one client's subscription to one filter.
type rights struct {
	mqtt.HookBase
	client, filter string
}

// ID implements mqtt.Hook.
func (*rights) ID() string { return "rights" }

// Provides implements mqtt.Hook.
func (*rights) Provides(b byte) bool { return b == mqtt.OnConnectAuthenticate || b == mqtt.OnACLCheck }

// OnConnectAuthenticate implements mqtt.Hook.
func (*rights) OnConnectAuthenticate(*mqtt.Client, packets.Packet) bool { return true }

// OnACLCheck implements mqtt.Hook. It matches by suffix because shared subscriptions prefix the
// filter with a group.
func (r *rights) OnACLCheck(c *mqtt.Client, topic string, write bool) bool {
	return write || c.ID != r.client || !strings.HasSuffix(topic, r.filter)
}

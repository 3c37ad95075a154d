//go:build integration

package delivery

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// rabbitMQ starts a server with the MQTT plugin and returns its MQTT address.
func rabbitMQ(t *testing.T) string {
	cache, err := os.UserCacheDir()
	check(t, err)
	bin, dir := filepath.Join(cache, "guardyn", "rabbitmq", "bin"), t.TempDir()
	if _, err := os.Stat(bin); err != nil {
		t.Fatal("RabbitMQ is not installed: run tools/scripts/need.sh rabbitmq")
	}
	port := func() string { _, port, _ := net.SplitHostPort(testmosquitto.FreeAddr(t)); return port }
	addr := testmosquitto.FreeAddr(t)
	check(t, os.WriteFile(filepath.Join(dir, "plugins"), []byte("[rabbitmq_mqtt]."), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "rabbitmq.conf"), fmt.Appendf(nil, `listeners.tcp = none
distribution.listener.interface = 127.0.0.1
mqtt.listeners.tcp.1 = %s
mqtt.mailbox_soft_limit = 0
`, addr), 0o600))
	env := []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + dir, "ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT=" + port(), "RABBITMQ_DIST_PORT=" + port(),
		"RABBITMQ_NODENAME=test@localhost", "RABBITMQ_MNESIA_BASE=" + dir, "RABBITMQ_LOG_BASE=" + dir, "RABBITMQ_LOGS=-",
		"RABBITMQ_ENABLED_PLUGINS_FILE=" + filepath.Join(dir, "plugins"), "RABBITMQ_CONFIG_FILE=" + filepath.Join(dir, "rabbitmq.conf"),
		"RABBITMQ_ALLOW_INPUT=1", "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-noinput", // makes the script exec the server
	}
	testproc.Start(t, "epmd", testproc.Command(bin+"/epmd", env)) // or the server would leave one running
	check(t, testproc.Start(t, "rabbitmq", testproc.Command(bin+"/rabbitmq-server", env)).Await(func() error {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			err = c.Close()
		}
		return err
	}))
	return addr
}

func testRabbitMQ(t *testing.T) {
	addr := rabbitMQ(t)
	runSuite(t, "5.0", broker{addr: addr, protocol: mqtt5, downgrades: true})
	runSuite(t, "3.1.1", broker{addr: addr, protocol: mqtt311, closesOnQoS2: true})
	for name, protocol := range map[string]string{"5.0": mqtt5, "3.1.1": mqtt311} {
		t.Run(name+"/rewritten topic", func(t *testing.T) {
			l := newLedger(t)
			l.fromMQTT(addr, "spBv1.0/x")
			l.forward(mqttAt(addr)+", client_id: sparkplug"+name+", "+protocol, mqttAt(addr), `topic: "spBv1.0/#"`, "topic: out", deadLetters).connect()
			l.send(10)
			l.balance(outcome{deadLetters: 10})
			if r := l.route(); r.Unmatched != 10 || !strings.Contains(r.Detail, "spBv1/0/x") {
				t.Errorf("the status is %+v", r)
			}
		})
	}
}

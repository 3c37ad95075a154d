package mqtt

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

// A stopping session leaves the socket open for the broker to read its last acknowledgements, but
// accepts no more messages and does not wait indefinitely.
func TestStopWaitsForBrokerToClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel(t, document.MQTT311, true)
		m.source = true
		ctx, cancel := context.WithCancel(t.Context())
		m.session, m.stop = m.newSession(), m.reset
		go m.session.Run(ctx)
		m.settle()

		cancel()
		synctest.Wait()
		if raw, closed := m.conn.take(); len(raw) == 0 || raw[0]>>4 != disconnect || closed {
			t.Errorf("wrote %x, closed = %t; want DISCONNECT on an open connection", raw, closed)
		}
		m.reply(publish<<4|2, 0, 2, 'i', 'n', 0, 1, 'x')
		m.read()
		if len(m.taken) > 0 {
			t.Errorf("accepted %q, which it can no longer acknowledge", m.taken)
		}
		<-time.After(disconnectTimeout)
		synctest.Wait()
		if _, closed := m.conn.take(); !closed {
			t.Error("the connection is still open after the timeout")
		}
	})
}

package originclient

import (
	"io"
	"net"
	"testing"
	"time"
)

func TestIdleConnectionsAreBounded(t *testing.T) {
	pipe := func(key string) *conn {
		a, b := net.Pipe()
		t.Cleanup(func() { a.Close(); b.Close() })
		return newConn(a, a, connKey{host: key}, time.Second, nil)
	}
	open := func(c *conn) bool {
		c.Conn.SetReadDeadline(time.Unix(1, 0))
		_, err := c.Conn.Read(make([]byte, 1))
		return err != io.ErrClosedPipe
	}
	p := &idleConns{max: 3, perKey: 2, timeout: time.Hour}
	a1, a2, a3, b1, b2 := pipe("a"), pipe("a"), pipe("a"), pipe("b"), pipe("b")
	p.put(a1)
	p.put(a2)
	p.put(a3) // over the bound of its key: it goes itself
	if open(a3) || p.len() != 2 {
		t.Errorf("%d idle; the third of a key is open", p.len())
	}
	p.put(b1)
	p.put(b2) // over the bound of all: the oldest goes
	if open(a1) || !open(a2) || p.len() != 3 {
		t.Errorf("%d idle; the oldest is open: %v", p.len(), open(a1))
	}
	if got := p.get(connKey{host: "b"}); got != b2 {
		t.Error("not the newest of its key came first")
	}
	a2.expires = time.Now().Add(-time.Second)
	if p.get(connKey{host: "a"}) != nil || open(a2) {
		t.Error("an expired connection is in use")
	}
	b1.expires = time.Now().Add(-time.Second)
	p.clean()
	if open(b1) || p.len() != 0 || len(p.stacks) != 0 {
		t.Errorf("after the sweep: %d idle, %d keys", p.len(), len(p.stacks))
	}
	p.put(b2)
	p.close()
	last := pipe("c")
	p.put(last)
	if open(b2) || open(last) {
		t.Error("a connection outlives close")
	}
}

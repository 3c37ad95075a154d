package socket

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"

	"golang.org/x/net/nettest"
)

func directPair() (a, b net.Conn, stop func(), err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, nil, err
	}
	defer l.Close()
	if a, err = net.Dial("tcp", l.Addr().String()); err == nil {
		b, err = l.Accept()
	}
	return Direct(a), Direct(b), func() { a.Close(); b.Close() }, err
}

func TestDirectImplementsConn(t *testing.T) { nettest.TestConn(t, directPair) }

// Small send buffers cause partial and refused writes, and every tenth peer disconnects.
func TestConcurrentStreamsStayIntact(t *testing.T) {
	var running sync.WaitGroup
	for i := range 150 {
		a, b, stop, err := directPair()
		if err != nil {
			t.Fatal(err)
		}
		defer stop()
		a.(interface{ SetWriteBuffer(int) error }).SetWriteBuffer(16 << 10)
		source, want := rand.NewChaCha8([32]byte{byte(i)}), make([]byte, 256<<10)
		source.Read(want)
		disconnects := i%10 == 0
		running.Go(func() {
			var err error
			for rest, n := want, 0; len(rest) > 0 && err == nil; rest = rest[n:] {
				n, err = a.Write(rest[:min(len(rest), rand.New(source).IntN(10_000))])
			}
			for disconnects && err == nil {
				_, err = a.Write(want[:100])
			}
			if err != nil && !disconnects {
				t.Errorf("stream %d: %v", i, err)
			}
		})
		running.Go(func() {
			if disconnects {
				b.Close()
			} else if got, err := io.ReadAll(io.LimitReader(b, int64(len(want)))); !bytes.Equal(got, want) {
				t.Errorf("stream %d is corrupt: %d bytes, %v", i, len(got), err)
			}
		})
	}
	running.Wait()
}

package http1

import (
	"errors"
	"io"
	"net"
	"os"

	"github.com/guardyn-edge/guardyn/internal/sys/socket"
)

// minProgress is how much of a file a client must accept within each write timeout.
const minProgress = 256 << 10

// SendFileAt sends n bytes of f, from offset on, as part of the body, without copying them into the
// process. It sends fewer only with an error or if the file ends. It returns [errors.ErrUnsupported],
// having sent nothing, unless the connection is plain TCP and the response has declared its length.
//
// On Linux it does not use the position of f, and lets the kernel queue up to 4 MiB. Any other write
// limits that queue to 128 KiB.
func (w *Response) SendFileAt(f *os.File, offset, n int64) (sent int64, err error) {
	conn, ok := w.conn.tcp.(fileConn)
	if !ok || w.status == 0 || w.bodyless || n > w.length-w.written {
		return 0, errors.ErrUnsupported
	}
	// The headers share a packet with the file, which saves waking the client twice.
	if w.err == nil && n > 0 && len(w.out) > 0 {
		queued := socket.WriteAhead(conn, w.out)
		w.out = append(w.mem[:0], w.out[queued:]...)
	}
	w.Flush()
	for w.err == nil {
		if w.err = w.conn.extendWriteDeadline(); w.err != nil {
			break
		}
		// The kernel queues only references to the file's pages, and the limit would double the CPU time.
		if !w.conn.unsentAllowed.Swap(true) {
			socket.AllowUnsent(conn)
		}
		part, err := socket.SendFile(conn, f, offset+sent, n-sent)
		sent += part
		if errors.Is(err, os.ErrDeadlineExceeded) && part >= minProgress {
			w.conn.writeUntil.Store(0) // the timeout limits a pause, not the whole download
			continue
		}
		w.failed(err)
		break
	}
	w.written += sent
	return sent, w.err
}

// fileConn is a connection to which the kernel can send files.
type fileConn interface {
	net.Conn
	io.ReaderFrom
}

// limitUnsent restores the limit that SendFileAt has lifted. Doing that only before another kind of write
// saves two system calls for each file on a connection.
func (c *Conn) limitUnsent() {
	if c.unsentAllowed.Load() {
		c.unsentAllowed.Store(false)
		socket.LimitUnsent(c.tcp.(net.Conn))
	}
}

package proxycache

import (
	"errors"
	"net/http"

	"github.com/guardyn-edge/guardyn/edge/cache"
)

// fillWriter is an io.Writer that writes the response body to the transaction's flight.
type fillWriter Transaction

// Write implements io.Writer. If the body exceeds a cache limit, it releases the flight and streams
// the rest only to the leader's client.
func (f *fillWriter) Write(p []byte) (int, error) {
	tx := (*Transaction)(f)
	why, err := tx.flight.Write(p)
	if err != nil {
		return 0, err
	}
	if why == "" {
		return len(p), nil
	}
	if supersedes(tx.object.Status) {
		tx.flight.Overtaken()
	}
	tx.flight.Release(tx.Config.Now(), why == cache.ReasonSize)
	tx.ended, tx.object = true, nil
	tx.forgetFound()
	tx.sink = nil
	if tx.served || tx.background {
		return 0, errUnwanted
	}
	err = tx.waitForStream()
	tx.flight.Drop()
	if err != nil && !errors.Is(err, errFlight) {
		return 0, err
	}
	return tx.client().Write(p)
}

// Trailers abandons a cache fill because the response has trailers, and finishes sending the body
// to the client. toClient reports whether the trailers may be forwarded, and left whether the
// client has disconnected.
func (tx *Transaction) Trailers() (toClient, left bool) {
	if tx.object == nil || tx.ended {
		return false, false // the response is being discarded
	}
	if supersedes(tx.object.Status) {
		tx.flight.Overtaken()
	}
	tx.flight.Trailed(tx.Config.Now())
	tx.ended, tx.object = true, nil
	tx.forgetFound()
	if tx.served || tx.background {
		return false, false
	}
	tx.sink = nil
	err := tx.waitForStream()
	tx.flight.Drop()
	if err != nil && !errors.Is(err, errFlight) {
		return false, true
	}
	tx.served = true
	return tx.sentStatus != http.StatusPartialContent, false
}

// maxDiscard limits the bytes drained from an unwanted response in order to reuse its connection.
const maxDiscard = 64 << 10

var errUnwanted = errors.New("origin fetch stopped because the rest of the response is not needed")

// discarder discards up to maxDiscard bytes and then fails.
type discarder struct{ n int }

// Write implements io.Writer.
func (r *discarder) Write(p []byte) (int, error) {
	if r.n += len(p); r.n > maxDiscard {
		return 0, errUnwanted
	}
	return len(p), nil
}

// clientStream copies a flight to the leader's client on a separate goroutine, so that a slow
// client does not delay waiters. It owns the ResponseWriter until done is closed.
type clientStream struct {
	done chan struct{}
	err  error
}

// startStream sends the response headers and starts streaming the body to the client.
func (tx *Transaction) startStream(length int64) {
	part, body := tx.serveLeaderHead(length)
	if !body {
		tx.served = true
		tx.Writer.Flush()
		return
	}
	s := &clientStream{done: make(chan struct{})}
	tx.stream = s
	w, flight := tx.client(), tx.flight
	go func() {
		defer close(s.done)
		s.err = copyFlight(w, flight, part, nil)
		w.Flush() // even if the response is incomplete
	}()
}

// serveLeaderHead sends the response headers to the leader's client.
func (tx *Transaction) serveLeaderHead(length int64) (part cache.Part, body bool) {
	if len(tx.setCookie) > 0 {
		tx.Writer.Header()["Set-Cookie"] = tx.setCookie
	}
	tx.setAge(tx.object, tx.Config.Now())
	return tx.serveHead(tx.object, length)
}

// waitForStream waits for the client stream, if any, to finish.
func (tx *Transaction) waitForStream() error {
	s := tx.stream
	if s == nil {
		return nil
	}
	<-s.done
	tx.stream = nil
	return s.err
}

package http1

import (
	"errors"
	"net/http"
	"time"
)

// pauseAfter is how long a connection keeps its buffers and its handler's stack after a response.
const pauseAfter = time.Second

var errPaused = errors.New("the client has paused between requests")

// serve handles requests until the connection ends. They run on another goroutine, which ends when the
// client pauses. An idle connection thus holds only the small stack of this one.
func (c *Conn) serve() {
	defer func() {
		if !c.taken {
			c.nc.Close()
		}
	}()
	for c.serveUntilPause() {
		if c.rest() != nil {
			return
		}
	}
}

// serveUntilPause runs serveRequests on a new goroutine, and returns its result.
func (c *Conn) serveUntilPause() (paused bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		paused = c.serveRequests()
	}()
	<-done
	return paused
}

// pauseTime returns the first part of the idle timeout.
func (c *Conn) pauseTime() time.Duration { return min(pauseAfter, c.server.config.IdleTimeout/2) }

// awaitBriefly reads the start of the next request, or returns errPaused if none arrives soon.
func (c *Conn) awaitBriefly() error {
	c.idleUntil = c.deadline(c.server.config.IdleTimeout)
	err := c.await(c.deadline(c.pauseTime()))
	switch {
	case err != errExpired:
		return err
	case c.start < c.end:
		return nil // the request arrived just as the time ended
	default:
		return errPaused
	}
}

// rest waits for the first byte of a request for the rest of the idle timeout, without buffers.
func (c *Conn) rest() error {
	c.in, c.start, c.end = make([]byte, 1), 0, 0
	c.header, c.spellings = nil, nil
	c.response.header, c.response.keys, c.response.spellings = nil, nil, nil
	if err := c.await(c.idleUntil); err != nil {
		return err
	}
	c.allocate()
	return nil
}

// allocate gives c what it needs to serve requests. It keeps what has been read.
func (c *Conn) allocate() {
	in := make([]byte, readSize)
	copy(in, c.in)
	c.in = in
	c.header, c.response.header = make(http.Header, 8), make(http.Header, 8)
}

package h2server

import (
	"cmp"
	"errors"
	"io"
	"math"
	"slices"

	"golang.org/x/net/http2"
)

func protocolError(reason string) *ConnError { return &ConnError{http2.ErrCodeProtocol, reason} }

func overLimit(reason string) *ConnError { return &ConnError{http2.ErrCodeEnhanceYourCalm, reason} }

// readFrames processes input until it fails. It returns a *ConnError if the client is at fault.
func (c *conn) readFrames() error {
	var preface [len(http2.ClientPreface)]byte
	if _, err := io.ReadFull(c.nc, preface[:]); err != nil {
		return err
	}
	if string(preface[:]) != http2.ClientPreface {
		return protocolError("invalid preface")
	}
	for first := true; ; first = false {
		h, err := c.framer.ReadFrameHeader()
		if err != nil {
			return framingError(err)
		}
		if first && (h.Type != http2.FrameSettings || h.Flags.Has(http2.FlagSettingsAck)) {
			return protocolError("the first frame must be SETTINGS")
		}
		if err := c.readFrame(h); err != nil {
			return err
		}
		if first {
			c.headDeadline.Store(int64(never))
		}
	}
}

// framingError converts the Framer's reports of invalid frames.
func framingError(err error) error {
	if code, ok := errors.AsType[http2.ConnectionError](err); ok {
		return &ConnError{http2.ErrCode(code), "invalid frame"}
	}
	if e, ok := errors.AsType[http2.StreamError](err); ok {
		return &ConnError{e.Code, "invalid frame"}
	}
	if errors.Is(err, http2.ErrFrameTooLarge) {
		return &ConnError{http2.ErrCodeFrameSize, "frame larger than 16 KiB"}
	}
	return err
}

// readFrame reads and processes the frame that h begins.
func (c *conn) readFrame(h http2.FrameHeader) error {
	now := c.server.now()
	if h.Type == http2.FrameHeaders {
		c.headDeadline.Store(int64(now + c.server.config.HeaderTimeout))
	}
	f, err := c.framer.ReadFrameForHeader(h)
	// An error in HEADERS leaves the HPACK state unknown, so it cannot be confined to a stream.
	invalid, confined := errors.AsType[http2.StreamError](err)
	if confined = confined && h.Type != http2.FrameHeaders; err != nil && !confined {
		return framingError(err)
	}
	var request *Stream
	headEnded := (h.Type == http2.FrameHeaders || h.Type == http2.FrameContinuation) && h.Flags.Has(http2.FlagHeadersEndHeaders)
	if err := c.head.take(f); err != nil {
		return err
	}
	if headEnded {
		c.headDeadline.Store(int64(never))
		if h.StreamID > c.lastStream { // only this goroutine changes it
			request = c.newRequest()
		}
		defer c.head.forget()
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastFrame = now
	switch {
	case c.phase == ended:
		c.budget.spend(frameCost)
		err = nil
	case confined:
		err = c.streamError(h.StreamID, invalid.Code)
	case headEnded:
		err = c.onHeaders(request)
	default:
		err = c.onFrame(f)
	}
	switch {
	case err != nil:
		return err
	case c.budget.exhausted(now):
		return overLimit("too many resets or control frames")
	case c.replies > maxReplies:
		return overLimit("too many unread acknowledgements")
	}
	return nil
}

// onFrame processes any frame that does not complete a header block. Like the methods below, it
// requires mu.
func (c *conn) onFrame(f http2.Frame) error {
	if f, ok := f.(*http2.DataFrame); ok {
		return c.onData(f)
	}
	c.budget.spend(frameCost)
	switch f := f.(type) {
	case *http2.SettingsFrame:
		return c.onSettings(f)
	case *http2.WindowUpdateFrame:
		return c.onWindowUpdate(f)
	case *http2.RSTStreamFrame:
		if c.isIdle(f.StreamID) {
			return protocolError("RST_STREAM on an idle stream")
		}
		c.answered = slices.DeleteFunc(c.answered, func(u upload) bool { return u.stream == f.StreamID })
		if s := c.streams[f.StreamID]; s != nil {
			if c.lastFrame-s.opened >= ordinaryWait {
				c.budget.earn(dataCredit) // for this frame, and for the ping with which some clients follow it
			} else if !s.responded {
				c.budget.spend(streamCost)
			}
			s.abort(errClientGone)
		}
	case *http2.PingFrame:
		if !f.IsAck() {
			_ = c.framer.WritePing(true, f.Data)
			c.replied()
		} else if f.Data == closingPing && c.phase == announced {
			c.drain()
		}
	case *http2.PriorityFrame:
		if f.StreamDep == f.StreamID {
			return c.streamError(f.StreamID, http2.ErrCodeProtocol)
		}
	case *http2.PriorityUpdateFrame:
		return c.onPriorityUpdate(f)
	case *http2.GoAwayFrame:
		c.announceClose()
	case *http2.PushPromiseFrame:
		return protocolError("PUSH_PROMISE from a client")
	}
	return nil
}

// isIdle reports whether the client has not opened a stream yet. The server opens none.
func (c *conn) isIdle(id uint32) bool { return id > c.lastStream || id%2 == 0 }

// isIgnored reports whether the client may still send frames on a stream that the server has dropped.
func (c *conn) isIgnored(id uint32) bool {
	return id > c.lastServed || slices.Contains(c.abandoned, id)
}

// streamError resets a stream because of the client's error.
func (c *conn) streamError(id uint32, code http2.ErrCode) error {
	if c.isIdle(id) {
		return &ConnError{code, "invalid frame on an idle stream"}
	}
	c.budget.spend(streamCost)
	c.sendReset(id, code)
	c.replied()
	if s := c.streams[id]; s != nil {
		s.abort(http2.StreamError{StreamID: id, Code: code})
	}
	return nil
}

func (c *conn) sendReset(id uint32, code http2.ErrCode) {
	_ = c.framer.WriteRSTStream(id, code)
	c.abandon(id)
}

func (c *conn) abandon(id uint32) {
	if len(c.abandoned) == 2*maxStreams {
		c.abandoned = append(c.abandoned[:0], c.abandoned[maxStreams:]...)
	}
	c.abandoned = append(c.abandoned, id)
}

// onHeaders processes a complete header block. s is its request, or nil if that is malformed or the
// stream is not new.
func (c *conn) onHeaders(s *Stream) error {
	id := c.head.stream
	if id%2 == 0 {
		return protocolError("even stream identifier")
	}
	if id <= c.lastStream {
		return c.onTrailers()
	}
	switch c.lastStream = id; {
	case c.phase == draining:
		c.budget.spend(streamCost)
		return nil
	case s == nil:
		return c.streamError(id, http2.ErrCodeProtocol)
	case len(c.streams) >= maxStreams || c.headerMemory+s.headerSize > max(maxHeaderMemory, c.head.limit.decoded()):
		return c.streamError(id, http2.ErrCodeRefusedStream)
	case s.oversized:
		c.budget.spend(2 * streamCost) // its response earns half of this back
	}
	c.streams[id], s.opened = s, c.lastFrame
	c.setFirstPriority(s)
	c.headerMemory += s.headerSize
	c.unstarted = append(c.unstarted, s)
	c.startHandlers()
	if c.server.noKeepAlive.Load() {
		c.announceClose()
	}
	return nil
}

// startHandlers starts the waiting requests for which there is capacity.
func (c *conn) startHandlers() {
	for len(c.unstarted) > 0 && c.handlers < maxStreams && c.out.len() < maxBacklog && c.phase != ended {
		s := c.unstarted[0]
		c.unstarted = slices.Delete(c.unstarted, 0, 1)
		c.handlers++
		c.jobs.Add(1)
		c.server.workers.start(s)
	}
}

func (c *conn) onTrailers() error {
	h := &c.head
	switch s := c.streams[h.stream]; {
	case s == nil && c.isIgnored(h.stream):
		c.budget.spend(streamCost)
	case s == nil:
		return &ConnError{http2.ErrCodeStreamClosed, "HEADERS on a closed stream"}
	case !s.receiving:
		return c.streamError(s.id, http2.ErrCodeStreamClosed)
	case !h.endsStream || h.malformed || h.pseudo != (pseudoHeaders{}) || !s.body.end():
		return c.streamError(s.id, http2.ErrCodeProtocol)
	default:
		s.receiving = false
	}
	return nil
}

func (c *conn) onData(f *http2.DataFrame) error {
	id, data, size := f.StreamID, f.Data(), int(f.Length)
	if c.isIdle(id) {
		return protocolError("DATA on an idle stream")
	}
	if c.received += size; c.received >= connWindow/4 {
		_ = c.framer.WriteWindowUpdate(0, uint32(c.received))
		c.received = 0
		c.replied()
	}
	var err error
	stored := 0
	switch s := c.streams[id]; {
	case s == nil && c.isIgnored(id):
	case s == nil || !s.receiving:
		err = c.streamError(id, http2.ErrCodeStreamClosed)
	case !s.body.inflow.take(size):
		err = c.streamError(id, http2.ErrCodeFlowControl)
	case slices.Contains(c.unstarted, s) && c.waitingBodies()+size > maxWaitingBodies:
		err = c.streamError(id, http2.ErrCodeRefusedStream)
	case !s.body.count(len(data)) || f.StreamEnded() && !s.body.end():
		err = c.streamError(id, http2.ErrCodeProtocol)
	default:
		stored, s.receiving = s.body.store(data), !f.StreamEnded()
		s.body.grant(size - len(data))
	}
	if stored == 0 {
		c.budget.spend(frameCost)
	}
	return err
}

// waitingBodies returns the memory in the bodies of the requests whose handlers have not started.
func (c *conn) waitingBodies() (n int) {
	for _, s := range c.unstarted {
		if s.body != nil {
			n += len(s.body.buffered) * chunkSize
		}
	}
	return n
}

func (c *conn) onSettings(f *http2.SettingsFrame) error {
	if f.IsAck() {
		c.roundTrip = cmp.Or(c.roundTrip, c.lastFrame-c.began)
		return nil
	}
	if f.NumSettings() > maxSettings {
		return overLimit("more than 100 settings in a frame")
	}
	c.budget.spend(streamCost) // it visits every stream
	for i := range f.NumSettings() {
		setting := f.Setting(i)
		if err := setting.Valid(); err != nil {
			return framingError(err)
		}
		switch setting.ID {
		case http2.SettingHeaderTableSize:
			c.encoder.SetMaxDynamicTableSize(setting.Val) // at most its default limit of 4 KiB
		case http2.SettingInitialWindowSize:
			c.initialWindow = int64(setting.Val)
		case http2.SettingNoRFC7540Priorities:
			if setting.Val > 1 {
				return protocolError("SETTINGS_NO_RFC7540_PRIORITIES must be 0 or 1")
			}
		}
	}
	for _, s := range c.streams {
		if s.window() > math.MaxInt32 {
			return &ConnError{http2.ErrCodeFlowControl, "SETTINGS overflows a stream's window"}
		}
		s.signal()
	}
	_ = c.framer.WriteSettingsAck()
	c.replied()
	return nil
}

func (c *conn) onWindowUpdate(f *http2.WindowUpdateFrame) error {
	if f.StreamID == 0 {
		if c.sendWindow += int64(f.Increment); c.sendWindow > math.MaxInt32 {
			return &ConnError{http2.ErrCodeFlowControl, "WINDOW_UPDATE overflows the connection's window"}
		}
		c.signalNextSender()
		return nil
	}
	if c.isIdle(f.StreamID) {
		return protocolError("WINDOW_UPDATE on an idle stream")
	}
	if s := c.streams[f.StreamID]; s != nil {
		if s.credit += int64(f.Increment); s.window() > math.MaxInt32 {
			return c.streamError(s.id, http2.ErrCodeFlowControl)
		}
		s.signal()
	}
	return nil
}

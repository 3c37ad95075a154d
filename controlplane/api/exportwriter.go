package api

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// exportChunk is the number of export bytes buffered so that an early failure can still return a
// problem document. An export that fits is sent with Content-Length.
const exportChunk = 256 << 10

// errUndelivered marks a failed write of a response, which is no fault of the control plane.
var errUndelivered = errors.New("could not send the rest of the response")

// exportWriter buffers the first exportChunk bytes of a response, then streams the rest.
type exportWriter struct {
	c           *call
	contentType string
	held        bytes.Buffer
}

func (w *exportWriter) Write(p []byte) (int, error) {
	if w.c.status == 0 && w.held.Len()+len(p) <= exportChunk {
		return w.held.Write(p)
	}
	if w.c.status == 0 {
		hd := w.c.w.Header()
		secure(hd)
		hd.Set("Content-Type", w.contentType)
		w.c.status = http.StatusOK
		w.c.w.WriteHeader(http.StatusOK)
		if _, err := w.send(w.held.Bytes()); err != nil {
			return 0, err
		}
		w.held = bytes.Buffer{} // a slow client may take minutes over the rest
	}
	return w.send(p)
}

// send resets the write deadline for each chunk so that large exports do not time out.
func (w *exportWriter) send(p []byte) (int, error) {
	_ = http.NewResponseController(w.c.w).SetWriteDeadline(time.Now().Add(slowTimeout))
	n, err := w.c.writeBody(p)
	if err != nil {
		return n, fmt.Errorf("%w: %w", errUndelivered, err)
	}
	return n, nil
}

func (w *exportWriter) close() {
	if w.c.status == 0 {
		w.c.answer(http.StatusOK, w.contentType, w.held.Bytes())
	}
}

// streamJSON responds like [call.json], but sends a large body while it encodes it.
func (c *call) streamJSON(v any) error {
	w := &exportWriter{c: c, contentType: "application/json"}
	if err := json.MarshalWrite(w, v, responseJSON); err != nil {
		return err
	}
	if _, err := w.Write([]byte{'\n'}); err != nil {
		return err
	}
	w.close()
	return nil
}

package http1

import "net/http"

// WritePreparedHeader is like WriteHeader(200), but sends the concatenation of lines instead of the
// header map. That must be valid field lines, including Date and a Content-Length equal to length.
// It returns false and writes nothing if the map is not empty or the response needs a Connection
// header.
func (w *Response) WritePreparedHeader(length int64, lines ...string) bool {
	c := w.conn
	if w.status != 0 || len(w.header) > 0 || w.closes || c.request.ProtoMinor == 0 || !c.body.ended.Load() ||
		c.server.closing.Load() || c.server.noKeepAlive.Load() {
		return false
	}
	w.statusLine(http.StatusOK)
	for _, text := range lines {
		w.out = append(w.out, text...)
	}
	w.out = append(w.out, "\r\n"...)
	w.status, w.length, w.bodyless = http.StatusOK, length, c.request.Method == http.MethodHead
	return true
}

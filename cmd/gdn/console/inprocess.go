package console

import (
	"bytes"
	"io"
	"net/http"
)

// inProcess is an http.RoundTripper that calls the API's handler without a network connection.
type inProcess struct {
	api    API
	remote string // the browser's address, for the audit log
}

func (t inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if r.RemoteAddr = t.remote; r.Body == nil {
		r.Body = http.NoBody
	}
	defer r.Body.Close()
	w := &bufferedResponse{header: http.Header{}, status: http.StatusOK}
	t.api.ServeSession(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(&w.Buffer), Request: r}, nil
}

type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *bufferedResponse) Header() http.Header    { return w.header }
func (w *bufferedResponse) WriteHeader(status int) { w.status = status }

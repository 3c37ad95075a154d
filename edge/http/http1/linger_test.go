package http1

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// Many clients read the response only after they have sent the whole body.
func TestRejectionSurvivesLargeUpload(t *testing.T) {
	_, address := start(t, func(w *Response, _ *http.Request) {
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	}, func(c *Config) { c.Linger = time.Minute })
	c := dial(t, address)
	io.WriteString(c, "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n")
	chunk := []byte("100000\r\n" + strings.Repeat("a", 1<<20) + "\r\n")
	for i := range 32 {
		if _, err := c.Write(chunk); err != nil {
			t.Fatalf("chunk %d: %v", i, err)
		}
	}
	if got := told(answers(t, c)); got != "413." {
		t.Errorf("got %q", got)
	}
}

//go:build integration && realdrills

package realdrills

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// This file sends the requests that the scripts of a single-page application send.

// largeText is more than nginx accepts by default.
var largeText = strings.Repeat("a", 1100<<10)

// need installs a program that only the held-out cases use.
func need(t *testing.T, name string) { run(t, exec.Command("../../tools/scripts/need.sh", name)) }

// callAPI sends JSON. The response must contain text. header may be nil.
func (b *browser) callAPI(method, path string, header http.Header, body, text string) error {
	all := http.Header{"Content-Type": {"application/json"}}
	maps.Copy(all, header)
	p, err := b.fetch("empty", method, siteURL+path, all, []byte(body))
	if err != nil {
		return err
	}
	return p.require(text)
}

// converse opens a WebSocket and sends a message. Unless text is empty, the reply must contain it.
func (b *browser) converse(path, message, text string) error {
	ctx, cancel := context.WithTimeout(b.ctx, 30*time.Second)
	defer cancel()
	header := http.Header{"Origin": {siteURL}}
	b.identify(header, browserAgent)
	conn, _, err := websocket.Dial(ctx, siteURL+path, &websocket.DialOptions{HTTPClient: b.client, HTTPHeader: header})
	if err != nil {
		return err
	}
	defer conn.CloseNow()
	if err := conn.Write(ctx, websocket.MessageText, []byte(message)); err != nil || text == "" {
		return err
	}
	_, reply, err := conn.Read(ctx)
	if err == nil && !strings.Contains(string(reply), text) {
		return fmt.Errorf("%s replied %.100q, which lacks %q", path, reply, text)
	}
	return err
}

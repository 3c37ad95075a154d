package e2e_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"syscall"
	"testing"

	"github.com/coder/websocket"
)

// TestIdleWebSockets logs the resident memory per WebSocket. A soak opens 20,000 with the default
// limits, or as many as the open file limit allows.
func TestIdleWebSockets(t *testing.T) {
	t.Parallel()
	count, env, schemes := 20, []string{"GUARDYN_MAX_CONNECTIONS=12", "GUARDYN_MAX_REQUESTS=8"}, []string{"https"}
	if os.Getenv("GUARDYN_TEST_SOAK") != "" {
		var files syscall.Rlimit
		if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
			t.Fatal(err)
		}
		count, env, schemes = int(min(20_000, files.Cur/3)), nil, []string{"http", "https"}
	}
	for _, scheme := range schemes {
		t.Run(scheme, func(t *testing.T) {
			r := &restartRig{machine: newMachine(t, gdn)}
			origin := httptest.NewServer(http.HandlerFunc(r.serveOrigin))
			defer origin.Close()
			r.standalone(env, "--allow-origins", "127.0.0.1")
			r.publish(origin.URL)
			before, client := r.residentKiB(), r.client(false, true)
			for range count {
				socket, _, err := websocket.Dial(t.Context(), scheme+"://"+siteHost+"/socket", &websocket.DialOptions{HTTPClient: client})
				r.must(err)
				defer socket.CloseNow()
			}
			r.must(postPage(client, scheme))
			t.Logf("%d WebSockets, %d KiB each", count, (r.residentKiB()-before)/count)
		})
	}
}

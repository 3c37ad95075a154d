package devfleet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// Demo origin limits. WebSocket messages are also limited to 32 KiB.
const (
	maxOriginConns = 1024
	maxOriginHead  = 64 << 10
	originWrite    = 30 * time.Second // per response or event, excluding deliberate delays
	webSocketIdle  = 10 * time.Minute // maximum time between messages
)

// demoOrigin is an origin server for trying out edge nodes. It identifies itself in every response
// and can simulate failures and delays. See OriginHelp for its paths.
type demoOrigin struct {
	number int
	addr   string
	server *http.Server

	stop    context.CancelFunc // stops streaming responses and WebSockets
	streams sync.WaitGroup     // WebSockets, which the server does not wait for
	ended   chan struct{}
	err     error // valid once ended is closed

	mu     sync.Mutex
	status int           // forced response status, or 0
	delay  time.Duration // added to every response

	cacheable atomic.Uint64 // requests for /cached
}

func startDemoOrigin(ctx context.Context, number int, address string) (*demoOrigin, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	o := newDemoOrigin(ctx, number)
	o.start(listener)
	return o, nil
}

func newDemoOrigin(ctx context.Context, number int) *demoOrigin {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	o := &demoOrigin{number: number, stop: stop, ended: make(chan struct{})}
	o.server = &http.Server{
		Handler:           http.HandlerFunc(o.serve),
		BaseContext:       func(net.Listener) context.Context { return running },
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       30 * time.Second,
		WriteTimeout:      maxSlow + maxSlow + originWrite, // allows for /demo/slow plus /slow
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    maxOriginHead,
	}
	return o
}

func (o *demoOrigin) start(listener net.Listener) {
	o.addr = listener.Addr().String()
	go func() {
		defer close(o.ended)
		if err := o.server.Serve(netutil.LimitListener(listener, maxOriginConns)); !errors.Is(err, http.ErrServerClosed) {
			o.err = fmt.Errorf("demo origin %d: %w", o.number, err)
		}
	}()
}

// Addr returns the listen address as host:port.
func (o *demoOrigin) Addr() string { return o.addr }

// Wait blocks until the origin has stopped.
func (o *demoOrigin) Wait() error {
	<-o.ended
	return o.err
}

// Close ends streams and WebSockets, then waits for other requests to finish or for ctx to be done.
func (o *demoOrigin) Close(ctx context.Context) error {
	o.stop()
	err := o.server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, o.server.Close())
	}
	<-o.ended
	o.streams.Wait()
	return err
}

// serve applies any simulated delay or failure before handling the request.
func (o *demoOrigin) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Demo-Origin", fmt.Sprint(o.number))
	if o.told(w, r) {
		return
	}
	o.mu.Lock()
	status, delay := o.status, o.delay
	o.mu.Unlock()
	if !delayed(w, r, delay) {
		return
	}
	if status != 0 {
		w.WriteHeader(status)
		fmt.Fprintf(w, "Demo origin %d is set to return %d.\n", o.number, status)
		return
	}
	o.answer(w, r)
}

// delayed waits for d. If the request is cancelled first, it responds with 503 and returns false.
func delayed(w http.ResponseWriter, r *http.Request, d time.Duration) bool {
	if d == 0 || wait.Sleep(r.Context(), d) {
		return true
	}
	http.Error(w, "The demo origin is shutting down.", http.StatusServiceUnavailable)
	return false
}

package web

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/http/originclient"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
)

// repeater implements traffic.Proxy.
type repeater struct{ server *Server }

// repetition is a request that the node sends itself. It is also the request's ResponseWriter.
type repetition struct {
	origin    *pool.Origin // if not nil, the only origin to use
	part      traffic.Part // zero for the whole request
	live      bool         // visitors can reuse the request's connection
	unguarded bool         // see traffic.Request.Unguarded
	forwarded time.Time    // when the backend was sent the request; zero if it was not
	reply     traffic.Reply
	header    http.Header
	stop      context.CancelFunc
	bodyTimer *time.Timer
}

func (p repeater) Send(ctx context.Context, view *edge.View, sample *traffic.Request, origin *pool.Origin) (traffic.Reply, error) {
	return p.send(ctx, view, sample, &repetition{origin: origin, unguarded: sample.Unguarded})
}

func (p repeater) SendPartly(ctx context.Context, view *edge.View, sample *traffic.Request, part traffic.Part) (traffic.Reply, error) {
	return p.send(ctx, view, sample, &repetition{part: part})
}

// servesOnly reports whether the request is the node's own, and is limited to part.
func (x *exchange) servesOnly(part traffic.Part) bool {
	return x.repetition != nil && x.repetition.part == part
}

func (p repeater) send(ctx context.Context, view *edge.View, sample *traffic.Request, w *repetition) (traffic.Reply, error) {
	s := p.server
	if !s.requests.acquire(s.config.MaxRequests + reservedRequests) {
		return traffic.Reply{}, fmt.Errorf("%w: the node is busy", traffic.ErrNotSent)
	}
	defer s.requests.release()
	reading, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(s.life, stop)()
	r, err := repeatedRequest(reading, sample)
	if err != nil {
		return traffic.Reply{}, err
	}
	w.header, w.stop = http.Header{}, stop
	if live := s.config.View(); live != nil {
		w.live = live.Host(sample.Host) == view.Host(sample.Host)
	}
	x := s.unobserved(view).exchange(w, r, nil)
	x.repetition, x.visit.Probe, x.rule.DryRun = w, true, true
	ended := x.handleRepetition()
	a := w.reply
	if a.Status == 0 {
		return a, cmp.Or(ctx.Err(), fmt.Errorf("%w: the node is stopping", traffic.ErrNotSent))
	}
	w.bodyTimer.Stop()
	a.Complete, a.Failure = a.Complete && ended, x.originErr
	a.Local = w.forwarded.IsZero() && (x.originErr == nil || x.decision.Status != 0)
	if a.Local {
		a.Failure = nil
	}
	if a.Size, err = strconv.ParseInt(a.Header.Get("Content-Length"), 10, 64); err != nil {
		if a.Size = -1; a.Complete && r.Method == http.MethodGet {
			a.Size = int64(len(a.Body))
		}
	}
	if sample.Unguarded {
		a.Size = max(a.Size, int64(len(a.Body)))
		a.Header, a.Body = nil, nil
	}
	return a, nil
}

// unobserved returns a server for one request with view. It shares only the origin connections with
// s, so the request leaves no trace in the cache, metrics, logs or samples.
func (s *Server) unobserved(view *edge.View) *Server {
	u := &Server{config: s.config, origins: s.origins, life: s.life, live: s.live}
	c := &u.config
	c.View, c.Cache, c.Traffic, c.AccessLog, c.Trace = func() *edge.View { return view }, nil, nil, nil, nil
	c.Events = nil
	u.cache.Encoders, u.cache.View, u.cache.Now = s.cache.Encoders, c.View, c.Now
	return u
}

// skipGuards makes an unguarded repetition reach its origin, whatever the site would do with a
// stranger's request. It reports whether x is one.
func (x *exchange) skipGuards() bool {
	if x.repetition == nil || !x.repetition.unguarded {
		return false
	}
	d := &x.decision
	// Unless it is for one origin, a request that is forwarded may as well reach files or a function.
	if d.Outcome != decision.Forward || x.repetition.origin != nil {
		bare := decision.Decision{OriginHost: d.OriginHost, MaxBody: d.MaxBody, Cache: decision.Cache{Bypass: decision.BypassDisabled}}
		poolName := ""
		if x.repetition.origin != nil {
			poolName = x.repetition.origin.Pool
		}
		decision.KeepPHP(&bare, d, poolName)
		*d = bare
	}
	return true
}

// handleRepetition reports whether the response was completed.
func (x *exchange) handleRepetition() bool {
	defer func() {
		if r := recover(); r != nil && r != http.ErrAbortHandler {
			panic(r)
		}
	}()
	x.handle(x.server.config.Now())
	return true
}

func repeatedRequest(ctx context.Context, s *traffic.Request) (*http.Request, error) {
	target := s.Target()
	if !strings.HasPrefix(target, "/") {
		return nil, fmt.Errorf("%w: the target must start with a slash", traffic.ErrNotSent)
	}
	r := &http.Request{
		Method: s.Method, URL: &url.URL{Path: s.Path, RawQuery: s.Query}, RequestURI: target, Host: cmp.Or(s.RawHost, s.Host),
		ProtoMajor: s.ProtoMajor, ProtoMinor: s.ProtoMinor, Header: http.Header{}, Body: http.NoBody,
		RemoteAddr: netip.AddrPortFrom(cmp.Or(s.Peer, netip.AddrFrom4([4]byte{127, 0, 0, 1})), 0).String(),
	}
	if r.ProtoMajor == 0 {
		r.ProtoMajor, r.ProtoMinor = 1, 1
	}
	maps.Copy(r.Header, s.Header.Clone())
	for _, name := range [...]string{
		"Accept-Encoding", "Content-Length", "Expect", "If-Match", "If-Modified-Since", "If-None-Match", "If-Range",
		"If-Unmodified-Since", "Range", "Upgrade",
	} {
		delete(r.Header, name)
	}
	if s.TLSVersion != 0 {
		r.TLS = &tls.ConnectionState{Version: s.TLSVersion, ServerName: s.SNI, HandshakeComplete: true}
	}
	return r.WithContext(ctx), nil
}

func (w *repetition) Header() http.Header { return w.header }

func (w *repetition) WriteHeader(status int) {
	if status < http.StatusOK || w.reply.Status != 0 {
		return
	}
	w.reply.Status, w.reply.Header, w.reply.Complete = status, w.header.Clone(), true
	if !w.forwarded.IsZero() {
		w.reply.Wait = time.Since(w.forwarded)
	}
	w.bodyTimer = time.AfterFunc(traffic.MaxBodyTime, w.stop)
}

func (w *repetition) Write(p []byte) (int, error) {
	a := &w.reply
	n := min(len(p), traffic.MaxReplyBody-len(a.Body))
	if a.Body = append(a.Body, p[:n]...); n < len(p) {
		a.Complete = false
		return n, bytes.ErrTooLarge
	}
	return n, nil
}

// beginOrigin and endOrigin record a visitor's request in the load and health of an origin.
func (x *exchange) beginOrigin(o *pool.Origin) {
	if x.repetition == nil {
		o.Begin()
	}
}

func (x *exchange) endOrigin(o *pool.Origin, r pool.Result) {
	if x.repetition == nil {
		o.End(r)
	}
}

func (p repeater) Connect(ctx context.Context, z *edge.Zone, host string, origin *pool.Origin, record edge.Origin) error {
	t := originclient.RecordTarget(z.Config, record, host, nil)
	if origin != nil {
		t = originclient.PoolTarget(z.Config, origin, host, nil)
	}
	return p.server.origins.Connect(ctx, &t)
}

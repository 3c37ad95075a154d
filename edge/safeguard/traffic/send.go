package traffic

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/safeguard/filesample"
	"github.com/guardyn-edge/guardyn/zone"
)

// RepeatHeader marks the requests of Send for origins and functions. Its value is "1". Visitors
// cannot set it.
const RepeatHeader = "X-Guardyn-Repeat"

// Send stops reading a body after MaxReplyBody bytes or MaxBodyTime.
const (
	MaxReplyBody = 64 << 10
	MaxBodyTime  = 250 * time.Millisecond
)

// Reply is the response that a visitor would have received.
type Reply struct {
	Status int
	// Local is set if a rule or setting produced the response, or if the host has no backend.
	Local bool
	// Failure is the reason why the backend gave no response, or an incomplete one. Without a
	// response, Status is the node's 502, 503 or 504.
	Failure error
	Header  http.Header
	// Body is the start of the body, or all of it if Complete is set.
	Body     []byte
	Complete bool
	// Size is the length of the whole body, or -1 if it is unknown.
	Size int64
	// Wait is the time that the backend took to send its headers, without connection set-up.
	Wait time.Duration
}

// Proxy is the node's HTTP server.
type Proxy interface {
	// Send implements SendTo.
	Send(ctx context.Context, view *edge.View, r *Request, origin *pool.Origin) (Reply, error)
	// SendPartly implements SendPartly.
	SendPartly(ctx context.Context, view *edge.View, r *Request, part Part) (Reply, error)
	// Connect implements Connect.
	Connect(ctx context.Context, z *edge.Zone, host string, origin *pool.Origin, record edge.Origin) error
	// CheckFiles implements CheckFiles.
	CheckFiles(z *edge.Zone, files zone.Files, live []zone.Files) ([]Mistake, error)
	// CheckPHP implements CheckPHP.
	CheckPHP(z *edge.Zone, php *zone.PHP) ([]Mistake, error)
	// SampleFiles implements SampleFiles.
	SampleFiles(z *edge.Zone, files zone.Files, start string) filesample.Sample
}

// ErrNotSent is wrapped by errors that say nothing about a backend, because the node did not
// contact it.
var ErrNotSent = errors.New("the request was not sent")

// SetProxy makes p serve the requests of Send.
func SetProxy(r *Recorder, p Proxy) { r.proxy.Store(&p) }

func (r *Recorder) loadProxy() (Proxy, error) {
	if p := r.proxy.Load(); p != nil {
		return *p, nil
	}
	return nil, fmt.Errorf("%w: the node has no HTTP server", ErrNotSent)
}

// Send serves a GET or HEAD request with view, which need not be live. It does not modify request.
// The caller must ensure that the request is safe to repeat.
//
// The request bypasses the cache and all rate limits. It is not sampled, counted, traced or logged,
// and does not affect the health of an origin. Send removes the headers that would make the response
// partial, conditional, compressed or an upgrade.
//
// If ctx ends before the response starts, Send returns its error. Other errors wrap ErrNotSent.
func Send(ctx context.Context, r *Recorder, view *edge.View, request *Request) (Reply, error) {
	return SendTo(ctx, r, view, request, nil)
}

// SendTo is like Send. If origin is not nil, it replaces the load balancer's choice, and there is no
// failover. It must belong to the host's zone in view.
func SendTo(ctx context.Context, r *Recorder, view *edge.View, request *Request, origin *pool.Origin) (Reply, error) {
	if request.Method != http.MethodGet && request.Method != http.MethodHead {
		return Reply{}, fmt.Errorf("%w: the method must be GET or HEAD", ErrNotSent)
	}
	p, err := r.loadProxy()
	if err != nil {
		return Reply{}, err
	}
	return p.Send(ctx, view, request, origin)
}

// A Part selects what responds to a request that the rules let pass.
type Part uint8

const (
	// OnlyGuards ends a request after its authentication, with 204 if that admits it.
	OnlyGuards Part = iota + 1
	// OnlyOrigin skips the files of a site that falls back to its origin.
	OnlyOrigin
)

// SendPartly is like Send for a GET request that only one part of the site gets.
func SendPartly(ctx context.Context, r *Recorder, view *edge.View, request *Request, part Part) (Reply, error) {
	p, err := r.loadProxy()
	if err != nil {
		return Reply{}, err
	}
	return p.SendPartly(ctx, view, request, part)
}

// Connect opens and closes a connection, with its TLS handshake, as the proxy would for a request to
// host. It connects to origin, or to the target of record if origin is nil.
func Connect(ctx context.Context, r *Recorder, z *edge.Zone, host string, origin *pool.Origin, record edge.Origin) error {
	p, err := r.loadProxy()
	if err != nil {
		return err
	}
	return p.Connect(ctx, z, host, origin, record)
}

// A Mistake is a likely one in a directory.
type Mistake struct {
	// Text describes it, with its fix.
	Text string
	// Code is set if it makes the files at or below Path public. That is a name within the directory.
	Code, Path string
}

// CheckFiles returns an error unless the node can serve a directory and its fallback for z. live holds the
// directories that it replaces. What those make public already has no code.
func CheckFiles(ctx context.Context, r *Recorder, z *edge.Zone, files zone.Files, live []zone.Files) ([]Mistake, error) {
	return checkDirectory(ctx, r, files.Directory, func(p Proxy) ([]Mistake, error) { return p.CheckFiles(z, files, live) })
}

// CheckPHP checks that the node can serve an application's root. It runs no script.
func CheckPHP(ctx context.Context, r *Recorder, z *edge.Zone, php *zone.PHP) ([]Mistake, error) {
	return checkDirectory(ctx, r, php.Root, func(p Proxy) ([]Mistake, error) { return p.CheckPHP(z, php) })
}

func checkDirectory(ctx context.Context, r *Recorder, directory string, check func(Proxy) ([]Mistake, error)) ([]Mistake, error) {
	p, err := r.loadProxy()
	if err != nil {
		return nil, err
	}
	// A call to a file system cannot be interrupted.
	var warnings []Mistake
	result := make(chan error, 1)
	go func() {
		var err error
		warnings, err = check(p)
		result <- err
	}()
	select {
	case err := <-result:
		return warnings, err
	case <-ctx.Done():
		return nil, errors.New("directory " + directory + " could not be opened in time")
	}
}

// SampleFiles returns a sample of the files below start that the node would send from a directory.
func SampleFiles(ctx context.Context, r *Recorder, z *edge.Zone, files zone.Files, start string) (filesample.Sample, error) {
	p, err := r.loadProxy()
	if err != nil {
		return filesample.Sample{}, err
	}
	// A call to a file system cannot be interrupted.
	result := make(chan filesample.Sample, 1)
	go func() { result <- p.SampleFiles(z, files, start) }()
	select {
	case sample := <-result:
		return sample, nil
	case <-ctx.Done():
		return filesample.Sample{}, ctx.Err()
	}
}

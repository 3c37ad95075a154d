// Package session reads live zones and publishes changes for one Terraform command. It combines
// concurrent calls, and knows nothing of Terraform's types.
package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/gitops"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// Options applies to every change of a session.
type Options struct {
	Message          string
	Accept           []string
	AcceptRolledBack bool
	Timeout          time.Duration // for one change
	Parallelism      int           // Terraform's, if it is known
	// SetsCompression reports whether the configuration may decide a zone's compression itself.
	SetsCompression func(zone.Name) bool
}

// Session is safe for concurrent use.
type Session struct {
	API *client.Client
	Who *client.Whoami
	Options

	mu    sync.Mutex
	zones map[zone.Name]*Zone
}

// Open checks the token, so that a rejected one is never mistaken for missing resources.
func Open(ctx context.Context, api *client.Client, o Options) (*Session, error) {
	who, err := api.Whoami(ctx)
	if err != nil {
		return nil, err
	}
	if who.Workspace == "" {
		return nil, errors.New("the token belongs to no workspace; create one with gdn token create")
	}
	return &Session{API: api.RequireAdmission(), Who: who, Options: o, zones: map[zone.Name]*Zone{}}, nil
}

// Zone is a session's access to one zone, which need not exist.
type Zone struct {
	Name zone.Name

	session   *Session
	publishes batcher
	previews  batcher
	*handovers
	protections protections

	reading        sync.Mutex
	live           *Live       // nil until it is read, and after a change
	hadProxiedHost atomic.Bool // in any read of this command

	// Only the batcher of previews uses these two.
	planned []client.Operation // the objects that earlier previews set
	claims  map[string]Edit    // the earlier previews, by the names that they claim

	mayLackRecords atomic.Bool // a preview has warned of a missing record

	reporting sync.Mutex
	reported  map[string]bool // the warnings that earlier previews returned
}

// Zone returns the same value for each call with a name.
func (s *Session) Zone(name zone.Name) *Zone {
	s.mu.Lock()
	defer s.mu.Unlock()
	z := s.zones[name]
	if z == nil {
		z = &Zone{Name: name, session: s, handovers: newHandovers(), claims: map[string]Edit{}, reported: map[string]bool{}}
		z.publishes.send, z.previews.send = z.publish, z.preview
		z.publishes.limit = cmp.Or(s.Parallelism, parallelism)
		z.publishes.shifts = z.mayShift
		z.publishes.protections = &z.protections
		z.publishes.upstream = &z.previews // an apply plans each resource again just before it changes it
		s.zones[name] = z
	}
	return z
}

// Live is the published content of a zone. It must not be modified.
type Live struct {
	*gitops.Zone
	Published bool // if false, the content is empty

	base *Live // for the content of a Draft, the zone before its operations

	decoding sync.Once
	decoded  *zone.Zone
	err      error
}

// Config returns the decoded zone, as a copy that the caller may edit. Each site resource calls it,
// so the published objects are decoded once and then reused.
func (l *Live) Config() (*zone.Zone, error) {
	if l.base != nil { // a Draft changes between calls
		known, err := l.base.Config()
		if err != nil {
			return nil, err
		}
		return cloned(l.ConfigBeside(known))
	}
	l.decoding.Do(func() { l.decoded, l.err = l.Zone.Config() })
	return cloned(l.decoded, l.err)
}

func cloned(z *zone.Zone, err error) (*zone.Zone, error) {
	if err != nil {
		return nil, err
	}
	return z.Clone(), nil
}

// RecordSet returns the records with a name and type.
func (l *Live) RecordSet(name zone.Name, t zone.RRType) (set []zone.Record) {
	for _, r := range l.Records {
		if r.Type == t && r.Name == name {
			set = append(set, r)
		}
	}
	return set
}

// Live returns what is published. It reads the zone once, and again after the session changes it.
func (z *Zone) Live(ctx context.Context) (*Live, error) {
	z.reading.Lock()
	defer z.reading.Unlock()
	if z.live != nil {
		return z.live, nil
	}
	ctx, cancel := context.WithTimeout(ctx, z.session.Timeout)
	defer cancel()
	live, err := whenAdmitted(ctx, func() (*Live, error) { return z.read(ctx) })
	if err != nil {
		return nil, fmt.Errorf("reading zone %s: %w", z.Name, err)
	}
	z.live = live
	if !site.IsFirst(live.Records) {
		z.hadProxiedHost.Store(true)
	}
	return live, nil
}

func (z *Zone) forget() {
	z.reading.Lock()
	defer z.reading.Unlock()
	z.live = nil
}

func (z *Zone) read(ctx context.Context) (*Live, error) {
	api, name := z.session.API, z.Name.String()
	if scope := z.session.Who.Scope; scope != nil && len(scope.Zones) > 0 && !slices.Contains(scope.Zones, name) {
		return nil, fmt.Errorf("the token is limited to other zones; create one with --zone %s", name)
	}
	status, err := api.ZoneStatus(ctx, name)
	var file *client.ZoneDocument
	if err == nil && status.Live != nil {
		file, err = api.ZoneAt(ctx, name, status.Live.Version)
	}
	switch {
	case err != nil && !IsNotFound(err) && codeOf(err) != "zone_absent":
		return nil, err
	case file == nil:
		return &Live{Zone: gitops.NewZone(z.Name)}, nil
	}
	var r gitops.Reader
	r.AddJSON(name, file.Document)
	zones, problems := r.Zones()
	if len(problems) > 0 || len(zones) != 1 {
		return nil, fmt.Errorf("the provider cannot decode it; install the provider of the control plane's release: %v", problems)
	}
	return &Live{Zone: zones[0], Published: true}, nil
}

// IsNotFound reports whether the control plane says that an object does not exist. A 404 from another
// server, or for a missing route, does not count.
func IsNotFound(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Code == "not_found" && !e.NothingHere()
}

func codeOf(err error) string {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return e.Code
	}
	return ""
}

// hasProblem reports whether the control plane found a problem with one of the codes.
func hasProblem(err error, codes ...string) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && slices.ContainsFunc(e.Errors, func(p client.Problem) bool { return slices.Contains(codes, p.Code) })
}

func statusOf(err error) int {
	if e, ok := errors.AsType[*client.Error](err); ok {
		return e.Status
	}
	return 0
}

// Uninterrupted returns the context for a request whose result must reach the state. Only the
// provider's timeout ends it.
func (s *Session) Uninterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, limited := ctx.Deadline()
	if !limited {
		deadline = time.Now().Add(s.Timeout)
	}
	return context.WithDeadline(context.WithoutCancel(ctx), deadline)
}

// whenAdmitted repeats a request for as long as the control plane asks the client to slow down.
func whenAdmitted[T any](ctx context.Context, request func() (T, error)) (T, error) {
	for {
		v, err := request()
		e, ok := errors.AsType[*client.Error](err)
		if !ok || e.Status != http.StatusTooManyRequests || !wait.Sleep(ctx, max(e.RetryAfter, time.Second)) {
			return v, err
		}
	}
}

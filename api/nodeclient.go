package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// Limits on a node's requests to the control plane.
const (
	// answerSlack is the response header timeout, in addition to any long-poll wait.
	answerSlack = 30 * time.Second
	// A download is aborted if fewer than transferFloor bytes arrive in a transferWindow (1 KiB/s).
	// Otherwise a slow server could hold the node on an old version indefinitely.
	transferWindow = 30 * time.Second
	transferFloor  = 30 << 10
	// maxNodeProblem is the maximum number of bytes read from an error response.
	maxNodeProblem = 64 << 10
)

// maxRejectedBytes keeps a forged, oversized envelope from making every later poll too large.
const maxRejectedBytes = 2048

// ErrTooSlow is returned when a transfer averages less than 1 KiB/s over 30 seconds.
var ErrTooSlow = errors.New("download aborted: it was slower than 1 KiB/s for 30 s")

// NodeClient is a node's side of the node protocol over HTTP. It is safe for concurrent use.
type NodeClient struct {
	c *httpapi.Conn
	// maxPayload is seal.MaxPayload except in tests.
	maxPayload int64
	waits      waitLimit
	lastBudget atomic.Pointer[compareBudget] // came with the terms, and saves a second request
}

// NewNodeClient returns a client that authenticates with a node token. If hc is nil, it uses a copy
// of [http.DefaultTransport].
func NewNodeClient(baseURL, token string, hc *http.Client) (*NodeClient, error) {
	if hc == nil {
		// A response header timeout would interrupt long polls. Poll sets its own timeout.
		hc = &http.Client{Transport: http.DefaultTransport.(*http.Transport).Clone()}
	}
	c, err := httpapi.NewConn(baseURL, token, hc, maxNodeProblem, client.ResponseError)
	if err != nil {
		return nil, err
	}
	return &NodeClient{c: c, maxPayload: seal.MaxPayload}, nil
}

// Poll requests a configuration newer than the one described by p. It reads at most
// [seal.MaxPayload] + 1 bytes.
//
// It returns a *[seal.Refusal] for a malformed envelope or an oversized payload, and an *[Error]
// for a non-2xx response. Status 409 means that the node is ahead of the control plane.
//
// If a proxy cuts off a long poll, Poll repeats it without waiting. If that keeps happening, later
// calls wait for less than p.Wait.
func (n *NodeClient) Poll(ctx context.Context, p nodeproto.Poll) (nodeproto.Answer, error) {
	p.Wait = n.waits.clamp(p.Wait)
	start := time.Now()
	answer, err := n.poll(ctx, p)
	elapsed := time.Since(start)
	switch {
	case err == nil:
		n.waits.completed(elapsed)
	case p.Wait > 0 && elapsed >= minCutOff && isCutOff(err):
		p.Wait = 0
		if answer, err = n.poll(ctx, p); err == nil {
			n.waits.cutOff(elapsed)
		}
	}
	return answer, err
}

func (n *NodeClient) poll(ctx context.Context, p nodeproto.Poll) (nodeproto.Answer, error) {
	// Release the transfer on return. The cancellation cause records which limit was exceeded.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	q := url.Values{
		"have":       {strconv.FormatUint(p.Have, 10)},
		"generation": {strconv.FormatUint(p.Generation, 10)},
		"epoch":      {strconv.FormatUint(p.Epoch, 10)},
	}
	if p.Nonce != "" {
		q.Set("nonce", p.Nonce)
	}
	if p.Wait > 0 {
		q.Set("wait", strconv.FormatInt(int64(p.Wait/time.Second), 10))
	}
	// Send these only when set. A control plane without rollout support rejects unknown parameters,
	// but never causes a node to set these.
	if p.Held != "" {
		q.Set("held", p.Held)
	}
	if p.Trial != "" {
		q.Set("trial", p.Trial)
	}
	// The signature covers the compressed payload, so intermediaries must not re-encode it.
	h := http.Header{"Accept-Encoding": {"identity"}}
	if p.Dictionary != (seal.DictionaryID{}) {
		h = nodeproto.DictionaryHeaders(p.Dictionary)
	}
	if len(p.TrustedKeys) > 0 {
		ids := make([]string, len(p.TrustedKeys))
		for i, id := range p.TrustedKeys {
			ids[i] = string(id)
		}
		h.Set(nodeproto.HeaderTrustedKeys, strings.Join(ids, ","))
	}

	if p.ContentHash != "" {
		h.Set(nodeproto.HeaderHaveHash, p.ContentHash)
	}
	if p.Rejected != "" && len(p.Rejected) <= maxRejectedBytes {
		h.Set(nodeproto.HeaderRejected, p.Rejected)
	}
	h.Set(nodeproto.HeaderSignsZones, "1")
	if p.AckFormat != 0 {
		h.Set(nodeproto.HeaderAckFormat, strconv.Itoa(p.AckFormat))
	}
	if p.Purged != "" {
		h.Set(nodeproto.HeaderPurges, p.Purged)
	}

	limit := p.Wait + answerSlack
	first := time.AfterFunc(limit, func() {
		cancel(fmt.Errorf("no response from the control plane at %s within %s", n.c.Base, limit))
	})
	resp, err := n.c.Send(ctx, httpapi.Request{Method: http.MethodGet, Path: "/v1/node/config", Query: q, Header: h})
	if !first.Stop() && err == nil {
		resp.Body.Close()
	}
	if cause := context.Cause(ctx); cause != nil && err == nil {
		return nodeproto.Answer{}, cause
	}
	if err != nil {
		return nodeproto.Answer{}, n.refused(causeOf(ctx, err))
	}
	defer resp.Body.Close()
	return n.read(ctx, cancel, resp, p)
}

// read parses a 200 or 204 poll response.
func (n *NodeClient) read(ctx context.Context, cancel context.CancelCauseFunc, resp *http.Response, p nodeproto.Poll) (nodeproto.Answer, error) {
	freshness, err := oneHeader(resp.Header, seal.HeaderFreshness)
	if err != nil {
		return nodeproto.Answer{}, err
	}
	ans := nodeproto.Answer{Freshness: freshness, Purges: resp.Header.Get(nodeproto.HeaderPurges), AckFormat: nodeproto.AckFormatIn(resp.Header)}
	ans.Recheck = resp.Header.Get(nodeproto.HeaderRecheck) != ""
	switch resp.StatusCode {
	case http.StatusNoContent:
		v, err := oneHeader(resp.Header, seal.HeaderVersion)
		if err != nil || v == "" {
			return ans, err
		}
		if ans.Version, err = nodeproto.ParseDecimal(v); err != nil {
			return ans, fmt.Errorf("%s: %w", seal.HeaderVersion, err)
		}
		return ans, nil
	case http.StatusOK:
	default:
		return ans, fmt.Errorf("control plane at %s responded to a poll with unexpected status %s", n.c.Base, resp.Status)
	}
	if ct := resp.Header.Get("Content-Type"); ct != "application/octet-stream" {
		return ans, fmt.Errorf("control plane at %s returned a poll response with unexpected content type %q", n.c.Base, httpapi.Inert(ct))
	}
	a, err := seal.ReadHeader(resp.Header)
	if err != nil {
		return ans, err
	}
	ans.Version = a.Version
	if p.Rejected != "" && nodeproto.Fingerprint(&a) == p.Rejected {
		ans.Skipped = true
		return ans, nil // closing the unread body drops the connection
	}
	ans.Artefact = &a
	// Artefacts are never empty, so an empty body means the node already has the payload. Verifying
	// the activation confirms this.
	if ans.Held = p.Held != "" && resp.ContentLength == 0; ans.Held {
		return ans, nil
	}
	coded, err := isCoded(resp.Header, p.Dictionary)
	if err != nil {
		return nodeproto.Answer{}, fmt.Errorf("control plane at %s: %w", n.c.Base, err)
	}
	body, err := n.payload(ctx, cancel, resp)
	switch {
	case err != nil:
		ans.Artefact = nil
		return ans, err
	case coded:
		// Decode verifies the signature later. If that fails, the node requests the full payload.
		ans.Coding = &seal.Coding{Body: body, Signature: resp.Header.Get(seal.HeaderCoding)}
	default:
		a.Payload = body
	}
	return ans, nil
}

// payload reads the response body, enforcing the size limit and minimum transfer rate.
func (n *NodeClient) payload(ctx context.Context, cancel context.CancelCauseFunc, resp *http.Response) ([]byte, error) {
	if resp.ContentLength > n.maxPayload {
		return nil, n.tooLarge()
	}
	body := paced{r: resp.Body}
	stop := body.watch(func() { cancel(ErrTooSlow) })
	defer stop()
	payload, err := io.ReadAll(io.LimitReader(&body, n.maxPayload+1))
	if err != nil {
		return nil, fmt.Errorf("read the snapshot payload from the control plane at %s: %w", n.c.Base, causeOf(ctx, err))
	}
	if int64(len(payload)) > n.maxPayload {
		return nil, n.tooLarge()
	}
	return payload, nil
}

func (n *NodeClient) tooLarge() error {
	return &seal.Refusal{Code: "too_large", Message: fmt.Sprintf("the payload is larger than %d bytes", n.maxPayload)}
}

// Ack reports the configuration that this node is serving.
func (n *NodeClient) Ack(ctx context.Context, a nodeproto.Ack) error {
	ctx, cancel := context.WithTimeout(ctx, answerSlack)
	defer cancel()
	_, err := n.c.Do(ctx, httpapi.Request{Method: http.MethodPost, Path: "/v1/node/ack", Body: a}, nil)
	return n.refused(err)
}

// refused wraps a node_ahead response in nodeproto.ErrAhead. It also adds a hint when the token is
// unknown (401) or belongs to a user rather than a node (404).
func (n *NodeClient) refused(err error) error {
	var e *client.Error
	switch {
	case !errors.As(err, &e):
	case e.Status == http.StatusConflict && e.Code == "node_ahead":
		return fmt.Errorf("%w: %w", nodeproto.ErrAhead, err)
	case e.Code == nodeproto.CodeRecoveryPending:
		return fmt.Errorf("%.0w%w", nodeproto.ErrRecoveryPending, err) // err already has that text
	case e.Code == archive.CodeDamaged:
		return fmt.Errorf("%w: %w", archive.ErrDamaged, err)
	case e.Code == "unauthenticated" || e.Code == "not_found":
		return fmt.Errorf("control plane at %s: no node has this token; set GUARDYN_NODE_TOKEN to the token "+
			"printed by gdn node add: %w", n.c.Base, err)
	}
	return err
}

// SendBack offers an artefact to a control plane whose database has lost or damaged it. A control
// plane that does not need it does not read the payload.
func (n *NodeClient) SendBack(ctx context.Context, a seal.Artefact) error {
	h := http.Header{"Expect": {"100-continue"}}
	seal.WriteHeader(h, a)
	return n.evidenceCall(ctx, nodeproto.TransferTime(int64(len(a.Payload))), httpapi.Request{
		Method: http.MethodPut, Path: nodeproto.ServedPath, Header: h, ContentType: "application/octet-stream", Body: bytes.NewReader(a.Payload),
	}, nil)
}

// paced counts the bytes read from a body.
type paced struct {
	r io.Reader
	n atomic.Int64
}

func (p *paced) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	p.n.Add(int64(n))
	return n, err
}

// watch calls slow once if the transfer rate falls below the minimum. The stop function does not
// wait for a running check, so slow may still be called once after it returns.
func (p *paced) watch(slow func()) (stop func() bool) {
	var seen int64
	var t *time.Timer
	ready := make(chan struct{})
	t = time.AfterFunc(transferWindow, func() {
		<-ready
		now := p.n.Load()
		if now-seen < transferFloor {
			slow()
			return
		}
		seen = now
		t.Reset(transferWindow)
	})
	close(ready)
	return t.Stop
}

// causeOf returns the context's cancellation cause if err does not already wrap it, and err
// otherwise.
func causeOf(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil && ctx.Err() != nil && !errors.Is(err, cause) {
		return cause
	}
	return err
}

// oneHeader returns the value of a header that may appear once, or "".
func oneHeader(h http.Header, name string) (string, error) {
	switch v := h.Values(name); len(v) {
	case 0:
		return "", nil
	case 1:
		return v[0], nil
	default:
		return "", &seal.Refusal{Code: "envelope_mismatch", Message: "the header " + name + " appears more than once"}
	}
}

// isCoded reports whether a response is compressed with the offered dictionary. Any other content
// coding is an error.
func isCoded(h http.Header, offered seal.DictionaryID) (bool, error) {
	v := h["Content-Encoding"]
	switch {
	case len(v) == 0:
		return false, nil
	case len(v) == 1 && v[0] == nodeproto.CodingName && offered != (seal.DictionaryID{}):
		return true, nil
	}
	return false, fmt.Errorf("the payload has unexpected content coding %q", httpapi.Inert(excerpt(strings.Join(v, ", "))))
}

// excerpt shortens text from a response for an error.
func excerpt(s string) string { return safetext.Shorten(s, 64) }

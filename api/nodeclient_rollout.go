package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// maxMargin is 100 percentage points.
const maxMargin = 100 * 100

// Self returns this node's identity as registered with the control plane.
func (n *NodeClient) Self(ctx context.Context) (nodeproto.Self, error) {
	ctx, cancel := context.WithTimeout(ctx, answerSlack)
	defer cancel()
	var self nodeproto.Self
	_, err := n.c.Do(ctx, httpapi.Request{Method: http.MethodGet, Path: nodeproto.SelfPath}, &self)
	return self, err
}

// Candidate downloads the open rollout's snapshot with the given digest, without verifying it. The
// error wraps barrier.ErrNoArtefact if there is no such snapshot for this node. It is a
// *seal.Refusal if the envelope is malformed or the payload exceeds [seal.MaxPayload].
func (n *NodeClient) Candidate(ctx context.Context, digest string) (nodeproto.Candidate, error) {
	c, _, err := n.CandidateDelta(ctx, digest, seal.DictionaryID{})
	return c, err
}

// CandidateDelta is like Candidate, but offers the payload have as a dictionary. If the control
// plane responds with a delta, the candidate has no payload.
func (n *NodeClient) CandidateDelta(ctx context.Context, digest string, have seal.DictionaryID) (nodeproto.Candidate, *seal.Coding, error) {
	header := http.Header{"Accept-Encoding": {"identity"}}
	if have != (seal.DictionaryID{}) {
		header = nodeproto.DictionaryHeaders(have)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	first := time.AfterFunc(answerSlack, func() {
		cancel(fmt.Errorf("no response from the control plane at %s within %s", n.c.Base, answerSlack))
	})
	resp, err := n.c.Send(ctx, httpapi.Request{
		Method: http.MethodGet, Path: "/v1/node/candidate", Query: url.Values{"digest": {digest}},
		Header: header,
	})
	if !first.Stop() && err == nil {
		resp.Body.Close()
	}
	if cause := context.Cause(ctx); cause != nil && err == nil {
		return nodeproto.Candidate{}, nil, cause
	}
	var e *client.Error
	if errors.As(err, &e) && e.Status == http.StatusNotFound {
		return nodeproto.Candidate{}, nil, fmt.Errorf("%w: the control plane at %s has no open rollout for this node with candidate digest %s", barrier.ErrNoArtefact, n.c.Base, excerpt(digest))
	}
	if err != nil {
		return nodeproto.Candidate{}, nil, causeOf(ctx, err)
	}
	defer resp.Body.Close()
	c, err := candidateHeader(resp)
	var coded bool
	if err == nil {
		coded, err = isCoded(resp.Header, have)
	}
	if err != nil {
		return nodeproto.Candidate{}, nil, fmt.Errorf("fetch the rollout candidate from the control plane at %s: %w", n.c.Base, err)
	}
	body, err := n.payload(ctx, cancel, resp)
	if coded {
		return c, &seal.Coding{Body: body, Signature: resp.Header.Get(seal.HeaderCoding)}, err
	}
	c.Payload = body
	return c, nil, err
}

// candidateHeader reads the envelope of a candidate, which has no activation.
func candidateHeader(resp *http.Response) (nodeproto.Candidate, error) {
	if ct := resp.Header.Get("Content-Type"); resp.StatusCode != http.StatusOK || ct != "application/octet-stream" {
		return nodeproto.Candidate{}, fmt.Errorf("unexpected response %s with content type %q", resp.Status, httpapi.Inert(ct))
	}
	if _, there := resp.Header[http.CanonicalHeaderKey(seal.HeaderActivation)]; there {
		return nodeproto.Candidate{}, &seal.Refusal{Code: seal.CodeEnvelopeMismatch, Message: "the proposed snapshot came " +
			"with a signed activation, which is not allowed before the rollout commits"}
	}
	h := resp.Header.Clone()
	h.Set(seal.HeaderActivation, "none")
	a, err := seal.ReadHeader(h)
	if err != nil {
		return nodeproto.Candidate{}, err
	}
	text, err := oneHeader(h, nodeproto.HeaderMargin)
	if err != nil {
		return nodeproto.Candidate{}, err
	}
	margin, err := nodeproto.ParseDecimal(text)
	if err != nil || margin > maxMargin {
		return nodeproto.Candidate{}, fmt.Errorf("%s: %q is not a number from 0 to %d", nodeproto.HeaderMargin, excerpt(text), maxMargin)
	}
	return nodeproto.Candidate{Sealed: a.Sealed, Margin: int(margin)}, nil
}

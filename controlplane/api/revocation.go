package api

import (
	"errors"
	"io"
	"net/http"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// This file stops a request whose token is revoked while it is open. A long poll could otherwise deliver
// the next version to a removed node, and a slow upload could still make its edit.

// checkRevocation returns ErrUnauthenticated if the request's credential has ended since it was accepted.
func (c *call) checkRevocation() error {
	era := c.h.plane.Access().Auth.Era()
	isAuthenticated := c.principal.UserID != "" || c.principal.NodeID != ""
	if !isAuthenticated || era == c.era {
		return nil
	}
	c.era = era
	// A failure of the store shows no revocation, and must not stop the nodes' polls.
	if _, err := c.authenticate(); errors.Is(err, model.ErrUnauthenticated) {
		return err
	}
	return nil
}

// checkRecipient is checkRevocation for a successful response. A user's write has happened by then, and may
// itself have ended the credential, so its response is always sent.
func (c *call) checkRecipient() error {
	if c.r.Method != http.MethodGet && c.principal.NodeID == "" {
		return nil
	}
	return c.checkRevocation()
}

// revocableBody is a request body that ends with the error of checkRevocation, if there is one.
type revocableBody struct {
	io.ReadCloser
	call *call
}

func (b revocableBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != io.EOF {
		return n, err
	}
	if revoked := b.call.checkRevocation(); revoked != nil {
		return 0, revoked
	}
	return n, io.EOF
}

package web

import (
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/internal/syntax/placeholder"
	"github.com/guardyn-edge/guardyn/protocol/events"
)

// repetitionID is the ID of the node's own requests. A random one would be a difference in every comparison.
var repetitionID = events.ID{}.String()

// fillRequestID replaces the placeholder in the headers that a site's options have set. That happens
// after the decision, so that the ID is neither part of the cache key nor a difference in replay.
func (x *exchange) fillRequestID(options []*rules.Rule, h http.Header) {
	for _, rule := range options {
		p := &rule.Parameters
		if !placeholder.HasRequestID(p.Value) {
			continue
		}
		// A later rule may have replaced the header.
		if i := slices.Index(h[p.Name], p.Value); i >= 0 {
			h[p.Name][i] = strings.ReplaceAll(p.Value, placeholder.RequestID, x.requestID())
		}
	}
}

// requestID returns the ID of the request, which it assigns if the access log has not.
func (x *exchange) requestID() string {
	if x.repetition != nil {
		return repetitionID
	}
	if x.w.requestID == nil {
		x.w.requestID = []string{events.NewID(x.event.start, nil).String()}
	}
	return x.w.requestID[0]
}

package api

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
)

// condition is a write precondition from If-Match or If-None-Match (RFC 9110 §13.1).
type condition struct {
	revision int64 // from If-Match; model.Absent for If-None-Match: *; otherwise model.Any
}

func (c condition) given() bool { return c.revision != model.Any }

// never is a revision that matches no object. Unrecognized entity tags map to it.
const never = int64(1<<63 - 1)

// checkConditions parses the request's preconditions. It rejects unsupported ones, because ignoring
// them could perform a write that the client meant to prevent.
func (c *call) checkConditions() error {
	match, noneMatch := c.r.Header["If-Match"], c.r.Header["If-None-Match"]
	if len(match) == 0 && len(noneMatch) == 0 || c.r.Method == http.MethodGet {
		return nil
	}
	switch {
	case !c.route.conditional:
		return badCondition("This route does not support If-Match or If-None-Match.")
	case len(match)+len(noneMatch) > 1:
		return badCondition("Send at most one precondition header: either If-Match or If-None-Match.")
	case len(noneMatch) == 1:
		if noneMatch[0] != "*" || c.r.Method == http.MethodDelete {
			return badCondition("If-None-Match must be * and cannot be used with DELETE.")
		}
		c.condition.revision = model.Absent
	default:
		if match[0] == "*" {
			return badCondition("If-Match takes the ETag of the object, not *.")
		}
		n, ok := httpapi.ParseETag(match[0])
		if !ok {
			n = never
		}
		c.condition.revision = n
	}
	return nil
}

func badCondition(detail string) error {
	return &client.Error{Type: "about:blank", Status: http.StatusBadRequest, Code: "bad_condition", Detail: detail}
}

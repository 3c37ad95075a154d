package edgehost

import (
	"context"
	"fmt"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/restart"
	"github.com/guardyn-edge/guardyn/node"
)

// command is a request from the machine's administrator.
type command struct {
	Hold node.HoldRequest `json:"hold"`
}

// RequestHold sends req to the server that uses dir.
func RequestHold(ctx context.Context, dir string, req node.HoldRequest) (res node.HoldResult, err error) {
	err = restart.Command(ctx, dir, command{Hold: req}, &res)
	return res, err
}

// localCommands runs the administrator's commands, which the admin listener must not offer.
type localCommands struct{ agent *node.Agent }

// Hold begins, moves or ends the node's hold.
func (l localCommands) Hold(ctx context.Context, req node.HoldRequest) (node.HoldResult, error) {
	return l.agent.Hold(ctx, req)
}

// Command implements restart.Server.
func (l localCommands) Command(ctx context.Context, body []byte) ([]byte, error) {
	var c command
	if err := json.Unmarshal(body, &c, json.RejectUnknownMembers(true)); err != nil {
		return nil, fmt.Errorf("the server does not know this command; upgrade it: %w", err)
	}
	res, err := l.Hold(ctx, c.Hold)
	if err != nil {
		return nil, err
	}
	return json.Marshal(res, jsontext.AllowInvalidUTF8(true))
}

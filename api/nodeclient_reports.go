package api

import (
	"context"
	"net/http"

	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// ReportEvents sends the events and request counts since this node's previous report.
func (n *NodeClient) ReportEvents(ctx context.Context, r events.Report) error {
	return n.evidenceCall(ctx, 0, httpapi.Request{Method: http.MethodPost, Path: nodeproto.EventsPath, Body: r}, nil)
}

// ReportProblems replaces this node's report of runtime problems.
func (n *NodeClient) ReportProblems(ctx context.Context, r *problem.Report) error {
	return n.evidenceCall(ctx, 0, httpapi.Request{Method: http.MethodPut, Path: nodeproto.ProblemsPath, Body: r}, nil)
}

// TakeCheckTurn reports whether this node should request the URLs of the checks that are due in this minute.
func (n *NodeClient) TakeCheckTurn(ctx context.Context) (bool, error) {
	var turn nodeproto.CheckTurn
	err := n.evidenceCall(ctx, 0, httpapi.Request{Method: http.MethodGet, Path: nodeproto.CheckTurnPath}, &turn)
	return turn.Granted, err
}

// ReportDNS reports the serials and keys that this node holds.
func (n *NodeClient) ReportDNS(ctx context.Context, r *zonedns.Report) (a zonedns.Answer, err error) {
	err = n.evidenceCall(ctx, 0, httpapi.Request{Method: http.MethodPost, Path: nodeproto.DNSReportPath, Body: r}, &a)
	return a, err
}

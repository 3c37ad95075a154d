package api

import (
	"errors"
	"io"
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

func (h *Handler) archiveRoutes() []*route {
	return []*route{
		act(route{
			pattern: "/v1/config/history/verify", access: forOperators, slow: true,
			summary: "Check the stored content of every retained version",
		}, func(c *call) (client.VerifyResult, error) {
			report, err := h.plane.Archive().Verify(c.r.Context())
			out := client.VerifyResult{Versions: report.Versions, Signatures: report.Signatures}
			for _, d := range report.Damaged {
				out.Damaged = append(out.Damaged, client.DamagedVersion{Version: d.Version, Live: d.Live, Message: d.Error()})
			}
			return out, err
		}),
		{
			method: http.MethodPut, pattern: nodeproto.ServedPath, access: forNodes, status: http.StatusNoContent,
			summary: "Send back the version that this node serves, with the headers of a poll's response",
			inType:  "application/octet-stream", limit: seal.MaxPayload, serve: h.receiveServed,
		},
	}
}

func (h *Handler) receiveServed(c *call) error {
	a, err := seal.ReadHeader(c.r.Header)
	if err == nil {
		err = h.plane.Archive().Offer(c.r.Context(), a, func(size int64) ([]byte, error) {
			body, err := c.body(size, "application/octet-stream")
			if err != nil {
				return nil, err
			}
			payload, err := io.ReadAll(body)
			if err != nil {
				return nil, bodyError(err)
			}
			return payload, nil
		})
	}
	if refusal, ok := errors.AsType[*seal.Refusal](err); ok {
		return &model.ProblemsError{Problems: []model.Problem{{Code: refusal.Code, Message: refusal.Message}}}
	}
	switch {
	case errors.Is(err, archive.ErrBusy):
		return model.ErrBusy
	case err != nil:
		return err
	}
	return c.noContent()
}

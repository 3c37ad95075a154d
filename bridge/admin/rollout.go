package admin

import (
	"context"
	"net/http"

	"github.com/guardyn-edge/guardyn/bridge/host"
)

func (a *api) abort(w http.ResponseWriter, r *http.Request) {
	ended, err := a.h.Abort(r.Context(), r.URL.Query().Get("reason"))
	if err != nil {
		fail(w, err)
		return
	}
	write(w, http.StatusOK, ended)
}

func (a *api) undo(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), MaxWait)
	defer cancel()
	query := r.URL.Query()
	out, err := a.h.UndoWith(ctx, host.UndoOptions{AcceptDisruption: query.Get("accept_disruption") == "true", Again: query.Get("again") == "true"})
	if err != nil {
		fail(w, err)
		return
	}
	writeOutcome(w, out)
}

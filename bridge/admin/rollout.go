package admin

import (
	"context"
	"net/http"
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
	out, err := a.h.Undo(ctx)
	if err != nil {
		fail(w, err)
		return
	}
	writeOutcome(w, out)
}

package events

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
)

// WriteCount counts the requests with one unsafe method that a backend got for one path group. An
// origin's refusal makes no event, so only this shows that it refuses every client.
type WriteCount struct {
	Method  string `json:"method" doc:"POST, PUT, PATCH or DELETE."`
	Path    string `json:"path" doc:"The host and the first segment of the path, as in paths."`
	Count   uint64 `json:"count" doc:"The requests that succeeded or were refused, which is an estimate for a busy zone."`
	Refused uint64 `json:"refused,omitzero" doc:"Those that the backend refused with a 4xx status other than 401, 404, 405 and 429."`
	Status  int    `json:"status,omitzero" doc:"The status of one of the refusals."`
}

var writeMethods = []string{http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete}

// IsCountedWrite reports whether to pass a backend's response to CountWrite. It leaves out what
// scanners and clients without a password get.
func IsCountedWrite(method string, status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusTooManyRequests, statusClientLeft:
		return false
	}
	return status < http.StatusInternalServerError && slices.Contains(writeMethods, method)
}

const statusClientLeft = 499

// CountWrite is like CountPath for a request that IsCountedWrite accepts.
func (z *Zone) CountWrite(method, host, group string, status int, requests uint64) {
	if host == "" || !strings.HasPrefix(group, "/") {
		return
	}
	w := WriteCount{Method: strings.Clone(method), Path: host + group, Count: requests}
	if status >= http.StatusBadRequest {
		w.Refused, w.Status = requests, status
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	z.writes = addWrite(z.writes, w, maxZonePaths)
}

// addWrite adds w to its entry of table, or appends it if table has fewer than limit.
func addWrite(table []WriteCount, w WriteCount, limit int) []WriteCount {
	at := slices.IndexFunc(table, func(other WriteCount) bool { return other.Method == w.Method && other.Path == w.Path })
	switch {
	case at >= 0:
		sum := &table[at]
		sum.Count, sum.Refused = add(sum.Count, w.Count), add(sum.Refused, w.Refused)
		sum.Status = cmp.Or(sum.Status, w.Status)
	case len(table) < limit:
		table = append(table, w)
	}
	return table
}

// sumWrites adds two tables without modifying them.
func sumWrites(a, b []WriteCount, limit int) []WriteCount {
	sum := slices.Clone(a)
	for _, w := range b {
		sum = addWrite(sum, w, min(limit, maxSummedWrites))
	}
	return sum
}

// maxSummedWrites keeps the search of addWrite short.
const maxSummedWrites = 4 * maxZonePaths

func (w WriteCount) valid() bool {
	return slices.Contains(writeMethods, w.Method) && validPath(w.Path) && w.Status >= 0 && w.Status <= 999
}

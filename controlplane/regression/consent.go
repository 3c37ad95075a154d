package regression

import (
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// accepts reports whether the author of a safe change has accepted the failures in r, or has seen them
// listed as harmless. Blanket consent accepts none, because it does not show that the author knew of them.
func accepts(e *timeline.Entry, r *problem.Regression) bool {
	if !wasSafe(e) {
		return false
	}
	if isUnusable := r.Status != 0 && r.Status < http.StatusBadRequest; isUnusable {
		return mayAcceptOnHost(e, r.Host) // the status does not show which effect this is
	}
	signal := evidence.ClientErrors
	if r.Status >= http.StatusInternalServerError {
		signal = evidence.ServerErrors
	}
	for _, group := range []string{r.Group, ""} {
		finding := &evidence.ImpactEffect{ID: evidence.FindingID(e.Zone.String(), r.Host, signal, group)}
		if r.Cause == "" && evidence.Accepts(e.Change.Accept, finding) {
			return true
		}
	}
	return slices.ContainsFunc(e.Change.Content.Effects, func(predicted evidence.ImpactEffect) bool {
		if r.Cause == "" {
			return predicted.Harmful && predicted.Name == r.Host && predicted.Cause == evidence.BackendCause(signal, r.Group)
		}
		return predicted.Cause == r.Cause && sameAudience(&predicted, r.Group)
	})
}

// mayAcceptOnHost reports whether the author of e may have accepted an effect on host. If replay
// predicted the effect, consent counts only for its host: accepting a password on wiki.example.com
// hides nothing on app.example.com. Any other accepted ID has no known host, so it counts for all.
func mayAcceptOnHost(e *timeline.Entry, host string) bool {
	for _, accepted := range e.Change.Accept {
		var hosts []string
		for _, predicted := range e.Change.Content.Effects {
			if evidence.Accepts([]string{accepted}, &predicted) {
				hosts = append(hosts, predicted.Name)
			}
		}
		if len(hosts) == 0 || slices.Contains(hosts, host) {
			return true
		}
	}
	return false
}

// wasSafe reports whether e is a change whose author had to accept each harmful effect.
func wasSafe(e *timeline.Entry) bool {
	return e.Change != nil && e.Change.Content != nil && e.Change.Safe
}

// closesHost is the share of a host's requests from which a rule is taken to be meant for all of them.
const closesHost = 0.5

// sameAudience reports whether an accepted refusal covers a path group. Consent to turn away readers
// does not cover a webhook that the sample lacked.
func sameAudience(predicted *evidence.ImpactEffect, group string) bool {
	if predicted.Harmful && (predicted.Example == "" || predicted.Share >= closesHost) {
		return true
	}
	isRead := func(request string) bool {
		return strings.HasPrefix(request, "GET ") || strings.HasPrefix(request, "HEAD ")
	}
	if isRead(group) {
		return isRead(predicted.Example)
	}
	return strings.HasPrefix(predicted.Example+"/", group+"/")
}

package decision

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/sites"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/zone"
)

// reject ends the request with 400. Skipping a rule that failed would let clients avoid it.
func (d *Decision) reject(rule *rules.Rule, err error) {
	d.Outcome, d.Status, d.Rule, d.Err = Rejected, http.StatusBadRequest, rule, err
}

// RedirectTarget returns the Location header for a matching rule.
func RedirectTarget(rule *rules.Rule, r *Request) (string, error) {
	location, err := rule.Location(&r.Request)
	if _, option := sites.OptionName(rule); option {
		return strings.ReplaceAll(location, "{url}", url.QueryEscape(r.Scheme+"://"+r.ForwardedHost()+r.Original)), nil
	}
	_, query := r.ForwardedParts()
	return Location(zone.Parameters{Location: location, PreserveQuery: rule.Parameters.PreserveQuery}, query), err
}

func (d *Decision) redirect(rule *rules.Rule, r *Request) {
	location, err := RedirectTarget(rule, r)
	if err != nil {
		rule.Failed(&r.Request)
		d.reject(rule, err)
		return
	}
	d.respond(Redirect, rule)
	d.Location = location
}

// RewriteTarget returns the forwarded target after a matching rewrite rule.
func RewriteTarget(z *edge.Zone, rule *rules.Rule, r *Request) (string, error) {
	target, err := rule.Rewritten(&r.Request)
	if err != nil || !z.Config.Settings.NormalizeURLs {
		return target, err
	}
	path, query, err := zone.NormalizeTarget(target)
	return requesttarget.Join(path, query), err
}

func (d *Decision) rewrite(z *edge.Zone, rule *rules.Rule, r *Request) {
	target, err := RewriteTarget(z, rule, r)
	if err == nil {
		err = r.RewriteTarget(target)
	}
	if err == nil {
		d.guardRewritten(r)
		return
	}
	rule.Failed(&r.Request)
	if p := &rule.Parameters; p.PathExpression != "" || p.QueryExpression != "" {
		d.reject(rule, err)
	}
}

// changeHeader applies a set_header or remove_header rule, unless the header is reserved. A computed
// value that is empty or invalid removes the header. Changes to the request become part of the
// cache key.
func (d *Decision) changeHeader(rule *rules.Rule, r *Request, h http.Header) {
	name, action := http.CanonicalHeaderKey(rule.Parameters.Name), rule.Action
	computed := rule.Parameters.ValueExpression != ""
	value, err := rule.HeaderValue(&r.Request)
	if err != nil {
		rule.Failed(&r.Request)
	}
	if computed && value == "" {
		action = zone.ActionRemoveHeader
	}
	if rule.Phase == zone.PhaseTransformResponse {
		switch {
		case !fieldname.SettableInAnswer(name):
		case action == zone.ActionSetHeader:
			h[name] = []string{value}
		default:
			delete(h, name)
		}
		addVary(h, rule.Vary())
		return
	}
	if !ChangeRequest(h, action, &zone.Parameters{Name: name, Value: value}) {
		return
	}
	// A site's option waits for the authentication, so until then the header is still the client's.
	if _, option := sites.OptionName(rule); !option && override(name) {
		d.ruleOverrides = append(d.ruleOverrides, name)
	}
	switch sent := &d.Cache.Policy.Sent; {
	case computed:
		d.distinguish("header", name, value)
		return // the value may be the client's own credential
	case action == zone.ActionSetHeader:
		*sent = sent.Set(name, value)
	default:
		*sent = sent.Remove(name)
	}
	if credential.Header(name) {
		d.ruleCredentials = append(d.ruleCredentials, name)
	}
}

// addVary adds names to the Vary header, whose values may be shared with a cached object.
func addVary(h http.Header, names []string) {
	for _, name := range names {
		if !httpguts.HeaderValuesContainsToken(h["Vary"], name) {
			h["Vary"] = append(slices.Clip(h["Vary"]), name)
		}
	}
}

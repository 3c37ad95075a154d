package lint

import (
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/expr"
	"github.com/guardyn-edge/guardyn/internal/syntax/placeholder"
	"github.com/guardyn-edge/guardyn/zone"
)

// longLifetime matches a value of Cache-Control that lasts for about three hours or more.
var longLifetime = regexp.MustCompile(`(?i)\bimmutable\b|\bmax-age=[1-9]\d{4}`)

// checkParameters reviews the literal parameters of the rule.
func (r *rule) checkParameters() {
	p := &r.Parameters
	r.add(LiteralVariable, placeholder.InHeader(p.Value))
	r.add(LiteralVariable, placeholder.InURL(p.Location))
	r.add(LiteralVariable, placeholder.InURL(p.Path))
	if p.Query != nil {
		r.add(LiteralVariable, placeholder.InURL(*p.Query))
	}
	if placeholder.HasRequestID(p.Value) {
		r.add(LiteralVariable, placeholder.RequestID+" is sent literally by a rule; use a header option of the site")
	}
	setsLifetime := r.phase == zone.PhaseTransformResponse && strings.EqualFold(p.Name, "Cache-Control") && longLifetime.MatchString(p.Value)
	if setsLifetime && !expr.UsesStatus(r.Expression) {
		r.add(CachesErrors, "browsers may also store an origin's 404 or 503 for that long, and no undo reaches them; add && http.status < 400 to the expression")
	}
}

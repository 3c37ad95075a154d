package rules

import (
	"fmt"
	"net/netip"
	"time"

	"cel.dev/cel-go/common/types"

	"github.com/guardyn-edge/guardyn/edge/ratelimit"
	"github.com/guardyn-edge/guardyn/internal/syntax/expr"
	"github.com/guardyn-edge/guardyn/zone"
)

// limit initialises a rate_limit rule. Its identity covers the phase, expression, key, period and
// limit, so counts survive reordering and changes to the response. Identical rules are
// distinguished by their relative order.
func (rule *Rule) limit(z *zone.Zone, r zone.Rule, programs *Programs, twins map[string]int) error {
	p := r.Parameters.Effective(r.Action, rule.Phase)
	if r.Parameters.Key != "" && r.Parameters.Key != (zone.Parameters{}).Effective(r.Action, rule.Phase).Key {
		c, err := compileWith(p.Key, expr.String, programs, z.Lists)
		if err != nil {
			return err
		}
		rule.key, rule.keyReadsTarget, rule.readsParameters = c.program, c.readsTarget, c.readsParameters
	}
	identity := fmt.Sprintf("%s\x00%s\x00%s\x00%d\x00%d", rule.Phase, r.Expression, p.Key, p.Period, p.Limit)
	twins[identity]++
	if n := twins[identity]; n > 1 {
		identity += fmt.Sprintf("\x00%d", n)
	}
	rule.Limit = ratelimit.NewRule(string(z.ID), identity, p.Limit, time.Duration(p.Period))
	return nil
}

// Take applies the rule's rate limit to r and returns 0 or the time to wait. If the key fails to
// evaluate, Take counts an error and admits the request.
func (rule *Rule) Take(l *ratelimit.Limiter, r *Request, now time.Time) time.Duration {
	if rule.key == nil {
		return l.TakeAddr(rule.Limit, r.Client, now)
	}
	if rule.isAmbiguous(r) || rule.keyedNames(r) != nil {
		for _, key := range rule.Keys(r) {
			if wait := l.Take(rule.Limit, key, now); wait > 0 {
				return wait
			}
		}
		return 0
	}
	key, ok := rule.keyOf(r)
	if !ok {
		return 0
	}
	return l.Take(rule.Limit, key, now)
}

func (rule *Rule) keyOf(r *Request) (string, bool) {
	v, _, err := rule.key.Eval(r)
	s, ok := v.(types.String)
	if err != nil || !ok {
		rule.Failed(r)
		return "", false
	}
	return string(s), true
}

// Key returns r's rate limit key: the value of the key expression, or else the client's IPv4
// address or IPv6 /64. ok is false if evaluation fails.
func (rule *Rule) Key(r *Request) (key string, ok bool) {
	if rule.key != nil {
		return rule.keyOf(r)
	}
	a := r.Client.Unmap()
	if a.Is6() {
		return netip.PrefixFrom(a, 64).Masked().String(), true
	}
	return a.String(), true
}

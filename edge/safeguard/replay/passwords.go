package replay

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/edge/password"
	"github.com/guardyn-edge/guardyn/edge/sites"
)

// checkedPasswords limits the passwords that one replay checks for a zone, because each takes tens of
// milliseconds.
const checkedPasswords = 8

// knowsPassword reports whether a site newly requires a password that the client of v already sends.
func (z *zoneRun) knowsPassword(v *exchange, before, after *outcome) bool {
	rule := after.AddedAuth(&before.Decision)
	if !after.served || rule == nil || rule.Action != sites.ActionBasicAuth || rule.Parameters.Value == "" {
		return false
	}
	_, sent, _ := (&http.Request{Header: v.request.Header}).BasicAuth()
	attempt := [2]string{rule.Parameters.Value, sent}
	if _, checked := z.passwords[attempt]; !checked && len(z.passwords) == checkedPasswords {
		return false
	}
	return memo(&z.passwords, attempt, func() bool {
		return password.Compare([]byte(rule.Parameters.Value), []byte(sent)) == nil
	})
}

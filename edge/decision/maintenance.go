package decision

import "github.com/guardyn-edge/guardyn/edge/sites"

// ApplyMaintenance refuses a request that would be forwarded, if its site is in maintenance and does not
// exempt the client. It reports whether it did.
//
// It is not part of [Decide], because the safeguards must see through maintenance. The switch itself then
// needs no consent, and it cannot hide what an edit will do to visitors once they return.
func (d *Decision) ApplyMaintenance(r *Request) bool {
	if d.site == nil || d.site.Maintenance == nil || d.Outcome != Forward {
		return false
	}
	m := d.site.Maintenance
	// A script can read the 503 only if its preflight succeeds.
	isPreflight := d.route.Headers.CORS != nil && sites.IsPreflight(r.Method, r.Header)
	if isPreflight || m.Exempts(r.Client) {
		return false
	}
	d.respond(Block, m.Rule)
	d.RetryAfter = m.RetryAfter
	d.Auth, d.Fixed = nil, nil
	d.Files, d.php = nil, nil
	d.Pool, d.Function = "", ""
	return true
}

// InMaintenance reports whether ApplyMaintenance has refused the request.
func (d *Decision) InMaintenance() bool {
	return d.site != nil && d.site.Maintenance != nil && d.Rule == d.site.Maintenance.Rule
}

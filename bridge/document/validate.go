package document

import (
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

// Defaults for omitted fields.
const (
	DefaultTimeout       = 30 * time.Second // for shutdown_timeout, and drain_timeout up to that value
	DefaultKeepAlive     = 30 * time.Second
	DefaultSessionExpiry = 24 * time.Hour
	DefaultQoS           = 1
	DefaultInFlight      = 64
	DefaultHealthMargin  = 100 // 1 %
)

func (v *validator) document(w wireDocument) *Document {
	top := place{v: v}
	d := &Document{Bridge: v.bridge(top.member("bridge"), w.Bridge), durableByDefault: map[string]*bool{}}
	sessions := top.member("sessions")
	if len(w.Sessions) > MaxSessions {
		sessions.problem("%d sessions exceed the limit of %d", len(w.Sessions), MaxSessions)
	}
	ids := map[string]int{}
	for i, s := range w.Sessions {
		p := sessions.item(i, s.ID)
		if value(s.Kind, "") == MQTT && s.CleanStart == nil {
			s.CleanStart = ptr(v.defaultCleanStart(p, s, w.Routes, d.Bridge.Mode))
			if !*s.CleanStart {
				d.durableByDefault[value(s.ID, "")] = s.NoLocal
			}
		}
		if checkID(p.member("id"), s.ID, ids) {
			d.Sessions = append(d.Sessions, v.session(p, s, d.Bridge.Mode))
		} else {
			v.session(p, s, d.Bridge.Mode)
		}
	}
	v.clientIDs(sessions, w.Sessions, d)
	v.sharedAddresses(sessions, w.Sessions, d)
	routes := top.member("routes")
	if len(w.Routes) > MaxRoutes {
		routes.problem("%d routes exceed the limit of %d", len(w.Routes), MaxRoutes)
	}
	clear(ids)
	for i, r := range w.Routes {
		p := routes.item(i, r.ID)
		checkID(p.member("id"), r.ID, ids)
		d.Routes = append(d.Routes, v.route(p, r, d))
	}
	v.consumers(routes, d)
	v.boundConsumers(routes, d)
	v.cycles(routes, d)
	v.strandedShares(routes, d)
	slices.SortFunc(d.Sessions, func(a, b Session) int { return strings.Compare(a.ID, b.ID) })
	slices.SortFunc(d.Routes, func(a, b Route) int { return strings.Compare(a.ID, b.ID) })
	return d
}

// checkID reports whether id is present, valid and unique, and records a problem if not. seen maps
// earlier IDs to their line numbers.
func checkID(p place, id *string, seen map[string]int) bool {
	switch {
	case id == nil:
		p.lacks("required: use 1 to %d letters, digits, '.', '_' and '-'", barrier.MaxIDBytes)
		return false
	case !isID(*id):
		p.problem("%.80q must consist of 1 to %d letters, digits, '.', '_' and '-'", *id, barrier.MaxIDBytes)
		return false
	}
	if line, twice := seen[*id]; twice {
		p.problem("%q is already defined on line %d", *id, line)
		return false
	}
	seen[*id] = p.v.text.Line(p.at)
	return true
}

func isID(id string) bool { return barrier.CheckMember(barrier.MemberID(id), "any") == nil }

// value returns *v, or the given default if v is nil.
func value[T any](v *T, otherwise T) T {
	if v == nil {
		return otherwise
	}
	return *v
}

// choice validates an enumerated field. It returns the first allowed value if v is nil or invalid.
func choice[T ~string](p place, v *T, all ...T) T {
	if v == nil {
		return all[0]
	}
	if !slices.Contains(all, *v) {
		words := make([]string, len(all))
		for i, w := range all {
			words[i] = string(w)
		}
		p.problem("%.80q is not %s", *v, either(words))
		return all[0]
	}
	return *v
}

func either(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// within records a problem unless d is a whole number of milliseconds between low and high.
func within(p place, d, low, high time.Duration) {
	switch {
	case d < 0:
		p.problem("%s is negative", spell(d))
	case d < low || d > high:
		p.problem("%s is not between %s and %s", spell(d), spell(low), spell(high))
	case d%time.Millisecond != 0:
		p.problem("%s is not a whole number of milliseconds", spell(d))
	}
}

func (v *validator) bridge(p place, w wireBridge) Bridge {
	b := Bridge{
		Mode:            choice(p.member("deployment_mode"), w.Mode, Standalone, Clustered),
		ShutdownTimeout: time.Duration(value(w.ShutdownTimeout, duration(DefaultTimeout))),
		LogLevel:        choice(p.member("log_level"), w.LogLevel, "info", "debug", "warn", "error"),
	}
	within(p.member("shutdown_timeout"), b.ShutdownTimeout, time.Second, MaxTimeout)
	b.DrainTimeout = time.Duration(value(w.DrainTimeout, duration(min(b.ShutdownTimeout, DefaultTimeout))))
	if drain := p.member("drain_timeout"); b.DrainTimeout > b.ShutdownTimeout && b.ShutdownTimeout >= 0 {
		drain.problem("%s must not exceed shutdown_timeout (%s), which includes draining", spell(b.DrainTimeout), spell(b.ShutdownTimeout))
	} else {
		within(drain, b.DrainTimeout, 0, MaxTimeout)
	}
	cluster := p.member("cluster")
	switch {
	case b.Mode == Clustered:
		b.Cluster = v.cluster(cluster, value(w.Cluster, wireCluster{}))
	case w.Cluster != nil && (w.Mode == nil || b.Mode == *w.Mode) && !v.missing(p.member("deployment_mode").at):
		cluster.problem("only valid for a clustered bridge: set deployment_mode: clustered, or remove this field")
		v.cluster(cluster, *w.Cluster)
	}
	return b
}

func (v *validator) cluster(p place, w wireCluster) Cluster {
	c := Cluster{
		Rollout: choice(p.member("rollout"), w.Rollout, Refuse, Coordinated), Members: slices.Clone(w.Members),
		ConfirmWindow: time.Duration(value(w.ConfirmWindow, 0)),
	}
	v.members(p.member("members"), &c)
	coordinated := c.Rollout == Coordinated || v.missing(p.member("rollout").at)
	for name, given := range map[string]bool{"confirm_window": c.ConfirmWindow != 0, "deadline": w.Deadline != nil} {
		if given && !coordinated {
			p.member(name).problem("only valid for coordinated rollouts: set rollout: coordinated, or remove this field")
		}
	}
	if coordinated {
		c.Deadline = time.Duration(value(w.Deadline, duration(barrier.DefaultDeadline)))
		within(p.member("deadline"), c.Deadline, barrier.MinDeadline, barrier.MaxDeadline)
	}
	window, soak := p.member("confirm_window"), p.member("soak")
	within(window, c.ConfirmWindow, 0, barrier.MaxWindow)
	switch {
	case w.Soak != nil && c.ConfirmWindow == 0:
		soak.problem("requires confirm_window: set that, or remove this field")
	case c.ConfirmWindow > 0:
		c.Soak = time.Duration(value(w.Soak, duration(barrier.DefaultSoak)))
		within(soak, c.Soak, time.Millisecond, barrier.MaxWindow)
		if c.Soak > 0 && c.ConfirmWindow < 2*c.Soak {
			window.problem("%s is less than twice the soak (%s), which leaves members too little time to confirm a change", spell(c.ConfirmWindow), spell(c.Soak))
		}
	}
	return c
}

func (v *validator) members(p place, c *Cluster) {
	seen := map[string]bool{}
	for i, m := range c.Members {
		switch at := p.item(i, nil); {
		case !isID(m):
			at.problem("%.80q must consist of 1 to %d letters, digits, '.', '_' and '-'", m, barrier.MaxIDBytes)
		case seen[m]:
			at.problem("%q is listed twice", m)
		}
		seen[m] = true
	}
	switch {
	case len(c.Members) > barrier.MaxMembers:
		p.problem("%d members exceed the limit of %d", len(c.Members), barrier.MaxMembers)
	case len(c.Members) == 0 && c.Rollout == Coordinated:
		p.lacks("required for coordinated rollouts: list every member's id")
	}
	slices.Sort(c.Members)
}

// process records the problems that prevent p from running d.
func (v *validator) process(d *Document, p Process) {
	bridge := place{v: v}.member("bridge")
	if d.Bridge.Mode != Clustered {
		for _, s := range d.Sessions {
			if p.MemberID == "" && strings.Contains(s.Will.Topic, Member) {
				place{v, "/sessions", "sessions." + s.ID + ".will.topic"}.problem("%s would be empty: start the bridge "+
					"with --member-id, or remove the placeholder", Member)
			}
		}
		return
	}
	c := d.Bridge.Cluster
	members := bridge.member("cluster").member("members")
	switch {
	case p.MemberID == "":
		bridge.member("deployment_mode").problem("a clustered bridge needs a member id: start it with --member-id")
	case len(c.Members) > 0 && !slices.Contains(c.Members, p.MemberID):
		members.problem("this member, %s, is not in the roster (%s): correct --member-id, or add the member to the roster; "+
			"if this is another bridge's document, give this bridge its own --name", p.MemberID, list(c.Members))
	}
	if c.Rollout == Coordinated && !p.RolloutStore {
		bridge.member("cluster").member("rollout").problem("a coordinated rollout needs a store: start every member with the same --rollout-store")
	}
	for _, s := range d.Sessions {
		if s.Exclusive && !p.LeaseStore {
			place{v, "/sessions", "sessions." + s.ID}.problem("an exclusive session in a clustered bridge needs " +
				"a lease store: start every member with the same --lease-store")
		}
	}
}

// list joins the first ten names and counts the rest.
func list(names []string) string {
	return plural.FirstNames(names, 10)
}

package document

import (
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/bridge/topic"
)

// Warning describes a valid setting that can lose, delay or duplicate messages.
type Warning struct {
	Path    string `json:"path"` // such as "routes.temps.to.qos"
	Message string `json:"message"`
}

// Redelivers reports whether the session receives unacknowledged messages again after a restart.
// For an HTTP listener, that depends on clients retrying.
func (s Session) Redelivers() bool { return s.Kind != MQTT && !s.Core || s.Durable() }

// Warnings lists the settings that weaken at-least-once delivery.
func (d *Document) Warnings() []Warning {
	const core = "core NATS stores nothing, so a subscriber that is slow or disconnected loses messages; use JetStream"
	var all []Warning
	seen := map[string]bool{}
	warn := func(applies bool, path, message string) {
		if applies && !seen[path] {
			seen[path] = true
			all = append(all, Warning{path, message})
		}
	}
	for _, s := range d.Sessions {
		warn(s.Will.Retain && s.Will.Online == "", "sessions."+s.ID+".will.online",
			"not set, so the retained will stays at the broker after the bridge has reconnected")
	}
	detours := d.detours()
	firstFrom := map[string]Route{} // by source session
	for _, r := range d.Routes {
		from, _ := d.Session(r.From.Session)
		to, _ := d.Session(r.To.Session)
		route := "routes." + r.ID
		warn(from.CleanStart && !from.Exclusive && r.From.Share != "", route+".from.share",
			"a shared source with clean sessions loses messages at a disconnect or crash; use an exclusive session for failover")
		failsOver := from.Exclusive && d.Bridge.Mode == Clustered
		warn(failsOver && from.Kind == MQTT && strings.Contains(from.ClientID, Member), "sessions."+from.ID+".client_id",
			"with "+Member+", the session cannot be durable, so a failover loses messages")
		if first, shared := firstFrom[from.ID]; !shared {
			firstFrom[from.ID] = r
		} else if from.Kind == MQTT && first.To.Session != to.ID {
			warn(true, route+".from.session", fmt.Sprintf("routes %s and %s read from session %s, so an outage of either target "+
				"(%s or %s) blocks both until the broker drops messages; to separate them, copy session %s with another id and "+
				"client_id, and use the copy here", first.ID, r.ID, from.ID, first.To.Session, to.ID, from.ID))
		}
		literal := foreignWildcard(r.From.Topic)
		warn(literal != "", route+".from.topic", literal)
		warn(from.Kind == MQTT && r.From.QoS == 0, route+".from.qos",
			"the broker does not redeliver QoS 0 messages, and the route drops them under load; use QoS 1")
		warn(detours[r.ID] != "", route+".to", detours[r.ID])
		stranded := d.strandedShare(r)
		warn(stranded != "", route+".from.share", stranded)
		warn(from.Durable() && !from.Exclusive && r.From.Share != "" && d.Bridge.Mode == Clustered, route+".from.share",
			"the broker may keep assigning messages to a stopped member, where they wait until it returns or its session "+
				"expires; use an exclusive session for failover")
		warn(from.Kind == MQTT && len(from.URLs()) > 1, "sessions."+from.ID+".failover_urls",
			"messages queued at one broker stay there after a failover, unless the brokers share sessions")
		warn(from.Durable() && from.NoLocal, "sessions."+from.ID+".no_local",
			"the broker may keep this option on a stored subscription, and withhold messages that a later route needs")
		warn(from.Core, "sessions."+from.ID+".mode", core)
		warn(to.Core, "sessions."+to.ID+".mode", core)
		warn(r.From.Start != "", route+".from.start", "stored messages are skipped whenever the consumer has to be created")
		warn(r.From.Consumer != "", route+".from.consumer", "if this consumer sets max_deliver, the server can give up on a message")
		warn(to.Kind == MQTT && r.To.QoS == 0, route+".to.qos",
			"the broker does not confirm QoS 0 messages, so a disconnect loses them; use QoS 1")
		warn(to.Protocol == MQTT311, "sessions."+to.ID+".protocol",
			"an MQTT 3.1.1 target may acknowledge and discard messages that it does not allow; use 5.0 if the broker supports it")
		warn(from.Listen != "" && to.Exclusive && d.Bridge.Mode == Clustered, route+".from.session",
			"only the member that holds the target accepts messages; the others return 404")
		warn(to.Listen != "", route+".to.session",
			"an event stream discards messages that no client reads; use it only for observation")
		warn(r.HealthMargin == 100*100 && d.Bridge.Cluster.Rollout == Coordinated, route+".health_margin",
			"at 100%, rollouts accept a change that drops every message; lower it, and use gdn bridge put --accept for an intended change")
	}
	return all
}

// WarningsFor is like Warnings, but adds those that depend on the process that runs d.
func (d *Document) WarningsFor(p Process) []Warning {
	all := d.Warnings()
	if d.Bridge.Mode == Clustered || p.MemberID != "" {
		return all
	}
	for _, s := range d.Sessions {
		if strings.Contains(s.ClientID+s.Will.Topic+s.Will.Payload+s.Will.Online, Member) {
			all = append(all, Warning{"sessions." + s.ID, Member + " is empty unless the bridge is started with --member-id"})
		}
	}
	return all
}

// detours describes, by route ID, each route between two brokers whose messages also get there through
// a third. That happens with two-way routes between each pair of three brokers.
func (d *Document) detours() map[string]string {
	endpoints := map[string]string{}
	for _, s := range d.Sessions {
		endpoints[s.ID] = s.Endpoint()
	}
	leaving := map[string][]*Route{} // by source broker
	for i, r := range d.Routes {
		if from, to := endpoints[r.From.Session], endpoints[r.To.Session]; from != "" && to != "" && from != to {
			leaving[from] = append(leaving[from], &d.Routes[i])
		}
	}
	type output struct{ broker, template string }
	outputOf := func(r *Route) output { return output{endpoints[r.To.Session], r.To.Topic.String()} }
	unchanged, _ := topic.ParseTemplate("{topic}", 0)
	found := map[string]string{}
	for _, siblings := range leaving {
		for _, first := range siblings {
			via, _ := d.Session(first.To.Session)
			arriving := first.To.Topic.Reach(first.From.Topic, via.Kind.Style())
			onward := map[output]string{}
			for _, second := range leaving[endpoints[via.ID]] {
				if arriving.Meets(second.From.Topic) {
					onward[outputOf(second)] = second.ID
				}
			}
			taken := unchanged.Reach(first.From.Topic, first.From.Topic.Style())
			for _, direct := range siblings {
				second, sameOutput := onward[outputOf(direct)]
				if sameOutput && found[direct.ID] == "" && taken.Meets(direct.From.Topic) {
					found[direct.ID] = fmt.Sprintf("its messages also reach that broker through routes %s and %s, so they "+
						"arrive twice; connect the brokers in a line or a star", first.ID, second)
				}
			}
		}
	}
	return found
}

// foreignWildcard describes a wildcard of the other protocol in f, or returns "". Such a filter is
// valid, but probably matches nothing.
func foreignWildcard(f topic.Filter) string {
	own, other := f.Style(), topic.NATS
	if own == topic.NATS {
		other = topic.MQTT
	}
	isSeparator := func(r rune) bool { return strings.ContainsRune(own.Separator+other.Separator, r) }
	for level := range strings.FieldsFuncSeq(f.String(), isSeparator) {
		if level == other.One || level == other.Rest {
			return fmt.Sprintf("%q is not a wildcard on this session and matches only itself; use %q for one level "+
				"or %q for the rest, and separate levels with %q", level, own.One, own.Rest, own.Separator)
		}
	}
	return ""
}

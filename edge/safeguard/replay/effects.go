package replay

import (
	"cmp"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// sampleEffect is an effect on one sample, or one that needs no sample.
type sampleEffect struct {
	evidence.ImpactEffect
	visit  *exchange  // nil unless the sample is one of the zone's own requests
	client netip.Addr // see traffic.ClientOf
	// source describes the harm and the content of the configuration that causes it. It must not
	// depend on the sample, the node or the position of a rule.
	source string
	// refusal is set if the node turns the request away, by rule if that is not nil.
	refusal bool
	rule    *rules.Rule
}

// harm returns a harmful effect for the same sample.
func (f sampleEffect) harm(kind, after string, source ...string) sampleEffect {
	f.Kind, f.After, f.Harmful, f.Cause, f.source = kind, after, true, "", strings.Join(source, "\x00")
	return f
}

func (z *zoneRun) add(f sampleEffect) { z.effects = append(z.effects, f) }

// hostRule identifies a rule as it applies to one host name in reports.
type hostRule struct {
	name string
	rule *rules.Rule
}

// combineEffects adds up the effects that share an ID.
func (z *zoneRun) combineEffects() {
	refused := map[hostRule]float64{}
	for i := range z.effects {
		if f := &z.effects[i]; f.Harmful && f.refusal {
			refused[hostRule{f.Name, f.rule}] += f.Volume
		}
	}
	groups := map[string][]*sampleEffect{}
	for i := range z.effects {
		f := &z.effects[i]
		var id string
		switch {
		case !f.Harmful:
			id = evidence.EffectID(f.Kind, f.Zone, f.Name, f.Type, f.Cause, f.Before, f.After)
		case !f.refusal, refused[hostRule{f.Name, f.rule}] > z.hosts[f.Name].succeeded/2 && z.closesHost(f):
			id = evidence.EffectID(f.Kind, f.Zone, f.Name, f.source)
		default:
			id = f.idFor(f.visit.audience())
		}
		groups[id] = append(groups[id], f)
	}
	for id, group := range groups {
		e := combine(group)
		// Otherwise this would look like the effect on anonymous reads.
		if f := group[0]; id == f.idFor(credentialedReads) && groups[f.idFor(anonymousReads)] != nil {
			e.Before += " with credentials"
		}
		e.ID = id
		z.out.Effects = append(z.out.Effects, e)
	}
}

func (f *sampleEffect) idFor(audience string) string {
	return evidence.EffectID(f.Kind, f.Zone, f.Name, f.source, audience)
}

const anonymousReads, credentialedReads = "anonymous reads", "reads with credentials"

// audience divides refused requests, so that consent to one use of a host does not cover another.
// It is coarse for reads, whose paths vary from one sample to the next.
func (v *exchange) audience() string {
	switch {
	case !v.reads():
		return v.request.Method + " " + traffic.PathGroup(v.request.Path)
	case v.user != "":
		return credentialedReads
	}
	return anonymousReads
}

// combine adds up the parts of one effect, and describes it by the most telling one.
func combine(group []*sampleEffect) evidence.ImpactEffect {
	clients, volumes := map[netip.Addr]bool{}, map[string]float64{}
	var sum evidence.ImpactEffect
	var audience Tally
	for _, f := range group {
		if v := f.visit; v != nil {
			audience.Add(v.Sample, &v.request, v.response.Header, v.client)
		}
		if f.client.IsValid() {
			clients[f.client] = true
		}
		volumes[f.Example] += f.Volume
		sum.Samples, sum.Volume = sum.Samples+f.Samples, sum.Volume+f.Volume
	}
	e := slices.MaxFunc(group, func(a, b *sampleEffect) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(volumes[a.Example], volumes[b.Example]),
			cmp.Compare(b.Example, a.Example), cmp.Compare(b.Type, a.Type), cmp.Compare(b.Before, a.Before))
	}).ImpactEffect
	e.Samples, e.Volume, e.Clients = sum.Samples, sum.Volume, max(e.Clients, uint64(len(clients)))
	if audience.Clients > 0 {
		e.Audience = audience.Audience
	}
	return e
}

// rank orders effects by how much their example tells the reader.
func (f *sampleEffect) rank() (rank int) {
	v := f.visit
	if v == nil {
		return int(min(f.Samples, 1))
	}
	for _, telling := range [...]bool{ // most important first
		true, v.Learned == nil || !v.Learned.Pattern, !traffic.ProbePath(v.request.Path), v.Status < http.StatusMultipleChoices, !v.static(), v.user != "",
	} {
		if rank *= 2; telling {
			rank++
		}
	}
	return rank
}

// Example returns the method and path of r for a report. See traffic.Example.
func Example(r *traffic.Request) string { return traffic.Example(r.Method, r.Path) }

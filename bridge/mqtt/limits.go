package mqtt

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

// limits holds what a broker announces in CONNACK (MQTT 5.0 §3.2.2.3). The remaining properties
// concern features that the bridge does not use: topic aliases, assigned client IDs, response
// information and enhanced authentication.
type limits struct {
	receiveMaximum  int
	maximumQoS      int
	maximumPacket   int // 0: no limit
	serverKeepAlive *uint16
	sessionExpiry   *uint32

	noRetain, noWildcards, noIdentifiers, noShared bool
}

// defaultLimits applies to a broker that announces nothing.
func defaultLimits() *limits { return &limits{receiveMaximum: math.MaxUint16, maximumQoS: 2} }

func limitsOf(p *packets.Properties) *limits {
	l := defaultLimits()
	if v := p.ReceiveMaximum; v != nil {
		l.receiveMaximum = int(*v)
	}
	if v := p.MaximumQOS; v != nil {
		l.maximumQoS = min(int(*v), 2)
	}
	if v := p.MaximumPacketSize; v != nil {
		l.maximumPacket = int(min(*v, math.MaxInt32))
	}
	off := func(available *byte) bool { return available != nil && *available == 0 }
	l.noRetain, l.noWildcards = off(p.RetainAvailable), off(p.WildcardSubAvailable)
	l.noIdentifiers, l.noShared = off(p.SubIDAvailable), off(p.SharedSubAvailable)
	l.serverKeepAlive, l.sessionExpiry = p.ServerKeepAlive, p.SessionExpiryInterval
	return l
}

// shortfall describes how the broker provides less than the document requests, or returns "".
// unsafe is true if a lost connection now loses messages. mu is held.
func (s *Session) shortfall() (text string, unsafe bool) {
	l, requested := s.link, s.cfg.Session.SessionExpiry
	if l == nil {
		return "", false
	}
	var all []string
	if l.maximumQoS < s.publishQoS {
		unsafe = l.maximumQoS == 0
		all = append(all, fmt.Sprintf("messages are downgraded to QoS %d, the broker's maximum: "+
			"raise that limit or lower to.qos", l.maximumQoS))
	}
	if slices.ContainsFunc(s.subs.all, func(sub *subscription) bool { return sub.QoS > l.maximumQoS }) {
		unsafe = unsafe || l.maximumQoS == 0
		all = append(all, fmt.Sprintf("subscriptions are downgraded to QoS %d, the broker's maximum: "+
			"raise that limit or lower from.qos", l.maximumQoS))
	}
	if l.will.QoS < s.will.QoS {
		all = append(all, fmt.Sprintf("the will is downgraded to the broker's maximum QoS: "+
			"raise that limit or set will.qos: %d", l.will.QoS))
	}
	if l.will.Retain != s.will.Retain {
		all = append(all, "the will is not retained, because the broker has no retained messages: "+
			"enable them or remove will.retain")
	}
	if s.narrow() {
		all = append(all, fmt.Sprintf("in_flight is limited to %d until the session reconnects", l.window))
	}
	if l.sessionExpiry != nil {
		if granted := time.Duration(*l.sessionExpiry) * time.Second; granted < requested {
			unsafe = unsafe || granted == 0 && len(s.subs.all) > 0
			advice := "lower session_expiry"
			if granted == 0 {
				advice = "set clean_start: true"
			}
			all = append(all, fmt.Sprintf("the broker stores the session for only %s after a disconnect: "+
				"raise that limit or %s", granted, advice))
		}
	}
	return strings.Join(all, "; "), unsafe
}

// forbids returns why the broker would disconnect on a SUBSCRIBE of the given size, or "".
func (l *limits) forbids(sub *subscription, size int) string {
	switch {
	case l.noWildcards && sub.Filter.Captures() > 0:
		return "the broker does not support wildcard subscriptions: use one route per topic"
	case l.noShared && sub.Share != "":
		return "the broker does not support shared subscriptions: remove from.share and make the session exclusive"
	case l.maximumPacket > 0 && size > l.maximumPacket:
		return fmt.Sprintf("the request has %d bytes, but the broker's limit is %d: shorten the filter", size, l.maximumPacket)
	}
	return ""
}

// refuses returns why m cannot be sent within the broker's announced limits, or "" if it can.
func (l *link) refuses(m *session.Message) string {
	length := 2 + len(m.Topic) + 2*min(m.QoS, 1) + len(m.Payload)
	if !l.old {
		properties := publish5Size(m)
		length += sizeVarint(properties) + properties
	}
	switch size := 1 + sizeVarint(length) + length; {
	case l.maximumPacket > 0 && size > l.maximumPacket:
		return fmt.Sprintf("the packet has %d bytes, but the broker's limit is %d", size, l.maximumPacket)
	case length > session.MaxMessageBytes:
		return fmt.Sprintf("the packet has %d bytes, more than %d", size, session.MaxMessageBytes)
	}
	return l.unspeakable(m)
}

// unspeakable returns why m is not valid in MQTT, or "" if it is. Sending an invalid message makes
// the broker disconnect (MQTT 5.0 §1.5.4).
func (l *link) unspeakable(m *session.Message) string {
	if fault := session.TextFault(m.Topic); fault != "" {
		return "invalid MQTT topic: " + fault
	}
	if l.old {
		return "" // MQTT 3.1.1 does not send properties
	}
	for _, t := range [...]struct{ name, text string }{{"content type", m.ContentType}, {"response topic", m.ResponseTopic}} {
		if fault := session.TextFault(t.text); fault != "" {
			return fmt.Sprintf("the %s cannot be sent: %s", t.name, fault)
		}
	}
	if strings.ContainsAny(m.ResponseTopic, "+#") {
		return "the MQTT response topic must not contain wildcards"
	}
	if n := len(m.Correlation); n > session.MaxTextBytes {
		return fmt.Sprintf("the correlation data cannot be sent: it has %d bytes, more than %d", n, session.MaxTextBytes)
	}
	for _, p := range m.Properties {
		fault := session.TextFault(p.Name)
		if fault == "" {
			fault = session.TextFault(p.Value)
		}
		if fault != "" {
			return fmt.Sprintf("the user property %.100q cannot be sent: %s", p.Name, fault)
		}
	}
	return ""
}

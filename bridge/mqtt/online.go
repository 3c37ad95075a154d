package mqtt

import (
	"errors"

	"github.com/eclipse/paho.golang/packets"

	"github.com/guardyn-edge/guardyn/bridge/session"
)

// announce publishes the will's online payload, if it has one.
func (s *Session) announce(l *link) {
	will := l.will
	if will.Online == "" {
		return
	}
	s.Send(&session.Outgoing{
		Message: session.Message{Topic: will.Topic, Payload: []byte(will.Online), QoS: will.QoS, Retain: will.Retain},
		Fenced:  l.closed, // the next connection sends its own
		Done: func(err error) {
			if err != nil && !errors.Is(err, session.ErrStopped) {
				s.cfg.Log.Warn("cannot publish will.online", "session", s.cfg.Session.ID, "topic", will.Topic, "error", err)
			}
		},
	})
}

// putDisconnect ends the connection's output. After an online message, the broker must publish the
// will even at a normal shutdown (MQTT 5.0 §3.14.2.1). mu is held.
func (s *Session) putDisconnect(l *link) {
	switch {
	case l.will.Online == "", l.redelivering && l.hasGap: // after a gap, the session is back at once
		s.codec.disconnect(&l.buf)
	case l.old: // MQTT 3.1.1 publishes the will only if there is no DISCONNECT
	default:
		put(&l.buf, packets.DISCONNECT, &packets.Disconnect{
			ReasonCode: packets.DisconnectDisconnectWithWillMessage, Properties: &packets.Properties{},
		})
	}
}

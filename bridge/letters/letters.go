// Package letters defines the lines of a dead-letter file, and appends them durably.
package letters

import (
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/bridge/loop"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// Letter is a line of a dead-letter file.
type Letter struct {
	Time       time.Time   `json:"time"`
	Route      string      `json:"route"`
	Reason     string      `json:"reason"`
	Topic      string      `json:"topic"`
	QoS        int         `json:"qos"`
	Retain     bool        `json:"retain,omitzero"`
	Properties [][2]string `json:"properties,omitzero"`
	Content    string      `json:"content_type,omitzero"`
	Text       *string     `json:"text,omitzero"`
	Base64     []byte      `json:"base64,omitzero"`

	ResponseTopic string `json:"response_topic,omitzero"`
	Correlation   []byte `json:"correlation,omitempty"`
	Oversized     int32  `json:"oversized,omitzero"` // size of a message whose payload was skipped

	Expires time.Time `json:"expires,omitzero"`
	UTF8    bool      `json:"utf8,omitzero"` // the MQTT payload format indicator

	// Escaped means that Topic, Properties and Content were passed through session.Escape, because
	// one of them is not valid UTF-8.
	Escaped bool   `json:"escaped,omitzero"`
	done    func() // called once the letter is on disk
}

// Of builds a dead letter that can be encoded as JSON whatever bytes the message contains.
func Of(d *session.Delivery, route, reason string, now time.Time) Letter {
	l := Letter{
		Time: now.UTC(), Route: route, Reason: strings.ToValidUTF8(reason, "\uFFFD"), Topic: d.Topic, QoS: d.QoS, Retain: d.Retain, Content: d.ContentType,
		ResponseTopic: strings.ToValidUTF8(d.ResponseTopic, "\uFFFD"), Correlation: d.Correlation, Oversized: d.Oversized,
		Expires: d.Expires.UTC(), UTF8: d.Text,
	}
	l.Escaped = !utf8.ValidString(d.Topic) || !utf8.ValidString(d.ContentType)
	for _, p := range d.Properties {
		l.Properties = append(l.Properties, [2]string{p.Name, p.Value})
		l.Escaped = l.Escaped || !utf8.ValidString(p.Name) || !utf8.ValidString(p.Value)
	}
	if l.Escaped {
		l.Topic, l.Content = session.Escape(l.Topic), session.Escape(l.Content)
		for i, p := range l.Properties {
			l.Properties[i] = [2]string{session.Escape(p[0]), session.Escape(p[1])}
		}
	}
	if utf8.Valid(d.Payload) {
		text := string(d.Payload)
		l.Text = &text
	} else {
		l.Base64 = d.Payload
	}
	return l
}

// oldOversized matches the reason by which earlier releases recorded an oversized message.
var oldOversized = regexp.MustCompile(`^the message has \d+ bytes, more than \d+$`)

// LacksPayload reports whether the message was too large to receive.
func (l *Letter) LacksPayload() bool {
	empty := len(l.Base64) == 0 && (l.Text == nil || *l.Text == "")
	return empty && (l.Oversized > 0 || oldOversized.MatchString(l.Reason))
}

// Message returns the letter's message without its marks, which may have reached the hop limit.
func (l *Letter) Message() session.Message {
	m := session.Message{
		Topic: l.Topic, Payload: l.Base64, QoS: l.QoS, Retain: l.Retain,
		ContentType: l.Content, ResponseTopic: l.ResponseTopic, Correlation: l.Correlation, Expires: l.Expires, Text: l.UTF8,
	}
	if l.Text != nil {
		m.Payload = []byte(*l.Text)
	}
	for _, pair := range l.Properties {
		if p := (session.Property{Name: pair[0], Value: pair[1]}); !loop.IsMark(p) {
			m.Properties = append(m.Properties, p)
		}
	}
	return m
}

package retained

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/expression"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/bridge/topic"
)

// An edit concerns only the retained messages of which the route now makes something else. Suppose that
// the route has forwarded in/cmd, that a client has cleared the copy at the target, and that the route
// then gets a filter which passes in/cmd. Both versions give the same output, so the copy stays cleared.
// To find that out, also after a restart, a session records the Settings of each route.

// maxVersions limits the versions in an Edit.
const maxVersions = 32

// Settings determine what a route makes of a retained message. The zero value forwards nothing.
type Settings struct {
	Target  string          `json:"target,omitzero"` // a hash, because a URL can hold a signature
	Alias   string          `json:"alias,omitzero"`  // a later Target that counts as the same broker
	From    string          `json:"from,omitzero"`
	To      string          `json:"to,omitzero"`
	Retain  document.Retain `json:"retain,omitzero"`
	Filter  string          `json:"filter,omitzero"`
	Payload string          `json:"payload,omitzero"`
	Remove  []string        `json:"remove,omitempty"`
	Set     [][2]string     `json:"set,omitempty"` // names and values
}

// SettingsOf returns the settings of a route of d.
func SettingsOf(d *document.Document, r document.Route) Settings {
	if r.From.Share != "" {
		return Settings{} // a shared subscription receives no stored messages
	}
	to, _ := d.Session(r.To.Session)
	s := Settings{
		Target: fmt.Sprintf("%.8x", sha256.Sum256([]byte(to.URL))),
		From:   r.From.Topic.String(), To: r.To.Topic.String(), Retain: r.To.Retain, Remove: r.Transform.Remove,
	}
	if r.Filter != nil {
		s.Filter = r.Filter.String()
	}
	if r.Transform.Payload != nil {
		s.Payload = r.Transform.Payload.String()
	}
	for _, p := range r.Transform.Set {
		s.Set = append(s.Set, [2]string{p.Name, p.Value.String()})
	}
	return s
}

// Route returns the earlier version of a route of d that had these settings. It reports false if
// that sent nothing to the route's present target, or cannot be rebuilt.
func (s Settings) Route(d *document.Document, present document.Route) (document.Route, bool) {
	filter, err := topic.ParseFilter(topic.MQTT, s.From)
	if target := SettingsOf(d, present).Target; err != nil || (target != s.Target && target != s.Alias) {
		return document.Route{}, false
	}
	r := document.Route{ID: present.ID, From: present.From, To: present.To}
	r.From.Topic, r.To.Retain, r.Transform.Remove = filter, s.Retain, s.Remove
	r.To.Topic, err = topic.ParseTemplate(s.To, filter.Captures())
	errs := []error{err}
	if s.Filter != "" {
		r.Filter, err = expression.ParseFilter(s.Filter)
		errs = append(errs, err)
	}
	if s.Payload != "" {
		r.Transform.Payload, err = expression.ParsePayload(s.Payload)
		errs = append(errs, err)
	}
	for _, p := range s.Set {
		value, err := topic.ParseTemplate(p[1], filter.Captures())
		r.Transform.Set = append(r.Transform.Set, document.Property{Name: p[0], Value: value})
		errs = append(errs, err)
	}
	return r, errors.Join(errs...) == nil
}

// Edit describes how a route has changed since its latest restore.
type Edit struct {
	// Versions lists the settings that the route has had, oldest first, without the present ones. Only
	// the first has had a restore. The others, such as a reverted trial, saw only live messages.
	Versions []Settings `json:"versions"`
	// Incomplete means that the target may also lack values that no version has changed.
	Incomplete bool `json:"incomplete,omitzero"`
	// Since is the number in the source's Order of the first message after the first version. It is 0
	// if another process may have received messages since.
	Since uint64 `json:"-"`
}

// After returns the edit after the route has left another version.
func (e Edit) After(left Settings, order *Order) Edit {
	if slices.ContainsFunc(e.Versions, func(known Settings) bool { return reflect.DeepEqual(known, left) }) {
		return e
	}
	switch len(e.Versions) {
	case 0:
		e.Since = order.last + 1
	case maxVersions: // a version that forwards nothing differs wherever any of the dropped ones did
		e.Versions, left = e.Versions[:1], Settings{}
	}
	e.Versions = append(slices.Clip(e.Versions), left)
	return e
}

// changes reports whether out differs from what an earlier version of r has made of m.
func (e Edit) changes(r Route, m, out *session.Message, order Order) bool {
	earlier := r.Earlier
	if len(earlier) == 0 {
		return true
	}
	if arrivedBefore := max(order.topics[m.Topic].number, order.forgotten) < e.Since; arrivedBefore {
		earlier = earlier[:1]
	}
	return slices.ContainsFunc(earlier, func(preview Preview) bool {
		was, forwarded := preview(m)
		sameValue := was.Topic == out.Topic && was.Retain == out.Retain && bytes.Equal(was.Payload, out.Payload)
		return !forwarded || !sameValue || !sameProperties(&was, out)
	})
}

package http1

import "github.com/guardyn-edge/guardyn/edge/http/fieldtext"

// Spellings lists header names as a peer wrote them, where that differs from the canonical form.
// Names are case-insensitive, but some applications compare them exactly.
type Spellings []string

// Of returns the peer's spelling of a canonical header name.
func (s Spellings) Of(name string) string {
	for _, spelled := range s {
		if len(spelled) == len(name) && fieldtext.SameName(spelled, name) {
			return spelled
		}
	}
	return name
}

// Spellings returns the spellings of the request's header names, which are valid until the handler
// returns. c may be nil.
func (c *Conn) Spellings() Spellings {
	if c == nil {
		return nil
	}
	return c.spellings
}

// Mirror makes the current response use the header name spellings of an upstream response, and its
// reason phrase if the status is the same. It does nothing if c is nil.
func (c *Conn) Mirror(status int, reason string, names Spellings) {
	if c == nil {
		return
	}
	for i := range len(reason) {
		if reason[i] < ' ' || reason[i] == 0x7f {
			reason = ""
			break
		}
	}
	w := &c.response
	w.reasonFor, w.reason, w.spellings = status, reason, append(w.spellings.reset(), names...)
}

// reset empties s and drops its references to the header text.
func (s Spellings) reset() Spellings {
	if len(s) > fewFields {
		return nil
	}
	clear(s)
	return s[:0]
}

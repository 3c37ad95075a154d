package h2server

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/dunglas/httpsfv"
	"golang.org/x/net/http2"
)

// priority is a client's signal of when it needs a response (RFC 9218 §4).
type priority struct {
	urgency     uint8 // 0 is the most urgent
	incremental bool  // parts of the response are useful before it is complete
}

const (
	defaultUrgency = 3
	leastUrgency   = 7
)

// noPriority applies to a request without a signal. The RFC's default would send such responses one
// after another, so a download would hold up the other calls of a gRPC or API client.
var noPriority = priority{urgency: defaultUrgency, incremental: true}

// usualPriorities has the values that browsers send. Parsing them would allocate for each request.
var usualPriorities = func() map[string]priority {
	values := map[string]priority{"i": {urgency: defaultUrgency, incremental: true}}
	for urgency := range uint8(leastUrgency + 1) {
		value := "u=" + strconv.Itoa(int(urgency))
		values[value] = priority{urgency: urgency}
		values[value+", i"] = priority{urgency: urgency, incremental: true}
	}
	return values
}()

// parsePriority returns false if value is too long or is not a dictionary. It ignores parameters
// that are unknown, out of range or of the wrong type.
func parsePriority(value string) (priority, bool) {
	if p, ok := usualPriorities[value]; ok {
		return p, true
	}
	if len(value) > maxPriorityValue {
		return priority{}, false
	}
	parameters, err := httpsfv.UnmarshalDictionary([]string{value})
	if err != nil {
		return priority{}, false
	}
	p := priority{urgency: defaultUrgency}
	urgency, ok := parameter(parameters, "u").(int64)
	if ok && urgency >= 0 && urgency <= leastUrgency {
		p.urgency = uint8(urgency)
	}
	p.incremental, _ = parameter(parameters, "i").(bool)
	return p, true
}

// parameter returns nil if the parameter is missing or is a list.
func parameter(parameters *httpsfv.Dictionary, name string) any {
	member, _ := parameters.Get(name)
	item, _ := member.(httpsfv.Item)
	return item.Value
}

// requestedPriority returns the priority in a request's headers, if it has one to follow.
func requestedPriority(header http.Header) (priority, bool) {
	values := header["Priority"]
	if len(values) == 0 {
		return priority{}, false
	}
	// A proxy mixes the requests of many visitors, who must not delay each other (RFC 9218 §13.1).
	if header["X-Forwarded-For"] != nil || header["Forwarded"] != nil || header["Via"] != nil {
		return priority{}, false
	}
	return parsePriority(strings.Join(values, ", "))
}

// purpose is what a browser will do with a response.
type purpose uint8

const (
	otherPurpose purpose = iota
	pageCode             // a script or style sheet, which is useless until it is complete
	pageImage
)

func purposeOf(header http.Header) purpose {
	destination := header["Sec-Fetch-Dest"]
	if len(destination) == 0 {
		return otherPurpose
	}
	switch destination[0] {
	case "script", "style":
		return pageCode
	case "image":
		return pageImage
	}
	return otherPurpose
}

// earlyUpdate is a PRIORITY_UPDATE for a stream that the client has not opened yet.
type earlyUpdate struct {
	stream   uint32
	priority priority
}

// setFirstPriority gives a new stream its priority. Like the methods below, it requires mu.
func (c *conn) setFirstPriority(s *Stream) {
	s.priority = noPriority
	if p, ok := requestedPriority(s.requestHeader); ok {
		c.setPriority(s, p)
		s.purpose = purposeOf(s.requestHeader)
	}
	// An update overrides the header, even if it arrived first.
	for _, update := range c.earlyUpdates {
		if update.stream == s.id {
			c.setPriority(s, update.priority)
		}
	}
}

func (c *conn) setPriority(s *Stream, p priority) {
	s.priority = p
	c.pace.enable()
}

// onPriorityUpdate implements RFC 9218 §7.1.
func (c *conn) onPriorityUpdate(f *http2.PriorityUpdateFrame) error {
	id := f.PrioritizedStreamID
	if id%2 == 0 {
		return protocolError("PRIORITY_UPDATE for a stream that was not pushed")
	}
	p, ok := parsePriority(f.Priority)
	if !ok {
		return nil
	}
	if s := c.streams[id]; s != nil {
		c.setPriority(s, p)
		c.signalNextSender()
		return nil
	}
	if !c.isIdle(id) {
		return nil // the response has ended while the update was in transit
	}
	c.earlyUpdates = slices.DeleteFunc(c.earlyUpdates, func(u earlyUpdate) bool {
		return u.stream == id || !c.isIdle(u.stream)
	})
	if len(c.earlyUpdates)+len(c.streams) >= maxStreams {
		return protocolError("PRIORITY_UPDATE for more streams than can be open")
	}
	c.earlyUpdates = append(c.earlyUpdates, earlyUpdate{id, p})
	return nil
}

package settings

// Symptom is a set of the ways in which a request can fail. If several changes concern a failed request,
// the safeguards suspect those that can cause its symptom.
type Symptom uint8

// The symptoms. The first four are responses of the node itself.
const (
	Stalled      Symptom = 1 << iota // 408
	TooLarge                         // 413
	Unavailable                      // 503
	TimedOut                         // 504
	SignedOut                        // a 401, 403 or redirect loop, as after the loss of a cookie
	OtherFailure                     // any other error or delay, or a failed connection
	// Rebalanced means that another origin can get the request. If there is one, anything can follow.
	Rebalanced
	// NoFailure marks an edit that concerns a request, but cannot make it fail directly.
	NoFailure

	AnySymptom = ^Symptom(0)
)

// Any reports whether the sets have a symptom in common.
func (s Symptom) Any(of Symptom) bool { return s&of != 0 }

// Symptoms returns the failures that an edit of the option can cause. It is never zero.
func (s *Setting) Symptoms() Symptom {
	switch {
	case s.Causes != 0:
		return s.Causes
	case s.Affects.Any(Forwarding):
		return AnySymptom
	case s.Affects.Any(Response):
		return SignedOut
	}
	return NoFailure
}

package barrier

import (
	"encoding/hex"
	"regexp"
	"strings"
)

// Reason codes classify aborted and reverted rollouts. They are the values of Resolution.Reason.
const (
	ReasonNack      = "nack"      // a member voted against the rollout
	ReasonDeadline  = "deadline"  // the vote deadline or the confirm window ran out
	ReasonRestarted = "restarted" // a member restarted during the rollout
	ReasonRoster    = "roster"    // the roster changed during the vote
	ReasonBuild     = "build"     // members reported different build digests
	ReasonFailed    = "failed"    // the trial failed on a member
	ReasonOperator  = "operator"  // an operator ended the rollout
	ReasonDeadman   = "deadman"   // a member reverted an overdue trial
	ReasonOther     = "other"
)

// Cause is the machine-readable record of why a coordinator aborted or reverted a rollout. Stores
// persist it as opaque text. Read it with [Rollout.Resolution] and [Rollout.Restarted].
//
// It is a reason code. If members restarted during a trial, a colon and a hexadecimal bitmap of
// their seats follow: seat i is bit i%8 of byte i/8.
type Cause string

// causeSyntax admits unknown codes, which a newer coordinator may send.
var causeSyntax = regexp.MustCompile(`^[a-z_]{1,32}(:[0-9a-f]+)?$`)

func (c Cause) valid() bool { return len(c) <= MaxReasonBytes && causeSyntax.MatchString(string(c)) }

// code returns the reason code. Unknown codes become ReasonOther, which bounds metric labels.
func (c Cause) code() string {
	switch code, _, _ := strings.Cut(string(c), ":"); code {
	case ReasonNack, ReasonDeadline, ReasonRestarted, ReasonRoster, ReasonBuild, ReasonFailed:
		return code
	}
	return ReasonOther
}

// restartCause records that the seats at the given ascending indexes restarted.
func restartCause(seats []int) Cause {
	bitmap := make([]byte, seats[len(seats)-1]/8+1)
	for _, i := range seats {
		bitmap[i/8] |= 1 << (i % 8)
	}
	return Cause(ReasonRestarted + ":" + hex.EncodeToString(bitmap))
}

// hasSeat reports whether the bitmap includes seat i.
func (c Cause) hasSeat(i int) bool {
	_, digits, _ := strings.Cut(string(c), ":")
	bitmap, err := hex.DecodeString(digits)
	return err == nil && i/8 < len(bitmap) && bitmap[i/8]&(1<<(i%8)) != 0
}

// cause classifies a vote that cannot commit.
func (t tally) cause() Cause {
	switch {
	case len(t.nacks) > 0:
		return ReasonNack
	case len(t.late) > 0:
		return ReasonRestarted
	case t.incomplete:
		return ReasonOther
	}
	return ReasonBuild
}

// cause classifies a trial that has failed.
func (e evidence) cause() Cause {
	if len(e.restarted) > 0 {
		return restartCause(e.restarted)
	}
	return ReasonFailed
}

package cli

import (
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/duration"
)

// durationValue is a flag that accepts the same durations as files do.
type durationValue time.Duration

func durationFlag(to *time.Duration, initial time.Duration) *durationValue {
	*to = initial
	return (*durationValue)(to)
}

func (v *durationValue) Set(text string) error {
	d, err := duration.Parse(text)
	*v = durationValue(d)
	return err
}

func (v *durationValue) Type() string { return "DURATION" }

func (v *durationValue) String() string {
	if *v == 0 {
		return "0" // the help omits this default
	}
	return time.Duration(*v).String()
}

// textValue is a string flag whose help names the kind of value, such as PERCENT.
type textValue struct {
	text *string
	kind string
}

func (v textValue) Set(text string) error { *v.text = text; return nil }

func (v textValue) Type() string { return v.kind }

func (v textValue) String() string { return *v.text }

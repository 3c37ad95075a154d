// Package duration parses the durations in files, flags and environment variables.
package duration

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// Max is the longest duration that can be written with weeks or days.
const Max = 100 * 366 * day

// Parse extends [time.ParseDuration] with leading whole weeks and days, as in 1w2d12h. It rejects a
// number without a unit, which could mean anything from milliseconds to days. Errors give the fix,
// and the caller names the value.
func Parse(s string) (time.Duration, error) {
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	if n, err := strconv.ParseUint(s, 10, 64); err == nil {
		return 0, fmt.Errorf("write numbers with units, as in %ds for seconds; the units are ms, s, m, h, d and w", n)
	}
	errSyntax := errors.New("write numbers with units, as in 250ms, 10s, 1m30s, 1h or 7d")
	rest, days := s, uint64(0)
	for _, unit := range []struct {
		suffix string
		days   uint64
	}{{"w", 7}, {"d", 1}} {
		head, tail, found := strings.Cut(rest, unit.suffix)
		if !found || strings.Trim(head, "0123456789.") != "" {
			continue
		}
		n, err := strconv.ParseUint(head, 10, 32)
		if err != nil {
			return 0, errors.New("weeks and days must be integers: write a whole number before w or d, as in 7d")
		}
		rest, days = tail, days+n*unit.days
	}
	d, err := time.ParseDuration(rest)
	switch {
	case s == "", rest != "" && err != nil, strings.ContainsAny(rest, "+-"):
		return 0, errSyntax
	case days > uint64(Max/day), d > Max:
		return 0, errors.New("must not exceed 100 years")
	}
	return time.Duration(days)*day + d, nil
}

// Seconds parses a DNS time value: a number of seconds or, in either case, a duration.
func Seconds(s string) (uint32, error) {
	if n, err := strconv.ParseUint(s, 10, 32); err == nil {
		return uint32(n), nil
	}
	d, err := Parse(strings.ToLower(s))
	if err != nil || d < 0 || d%time.Second != 0 || d/time.Second > math.MaxUint32 {
		return 0, fmt.Errorf("%.64q is not a whole number of seconds; write a value such as 300, 5m or 1d", s)
	}
	return uint32(d / time.Second), nil
}

// IsLifetime reports whether DNS or HTTP defines the named field in seconds, which makes its unit
// optional.
func IsLifetime(field string) bool {
	switch field {
	case "ttl", "refresh", "retry", "expire", "minimum", "hsts", "stale_while_revalidate", "stale_if_error":
		return true
	}
	return strings.HasSuffix(field, "_ttl")
}

// WithUnit adds the unit to a plain number of seconds in a lifetime field.
func WithUnit(field, text string) string {
	if IsLifetime(field) && text != "" && strings.Trim(text, "0123456789") == "" {
		return text + "s"
	}
	return text
}

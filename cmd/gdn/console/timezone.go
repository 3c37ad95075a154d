package console

import (
	"context"
	"fmt"
	"strconv"
	"time"
)

// timeZone returns the browser's current offset from UTC, which the console's script stores in a cookie.
func (r *request) timeZone() *time.Location {
	c, err := r.Cookie("gdn_offset")
	if err != nil {
		return time.UTC
	}
	minutes, _ := strconv.Atoi(c.Value)
	size := max(minutes, -minutes)
	if size <= 0 || size > 14*60 {
		return time.UTC
	}
	name := fmt.Sprintf("UTC%s%d", pick(minutes < 0, "−", "+"), size/60)
	if size%60 != 0 {
		name += fmt.Sprintf(":%02d", size%60)
	}
	return time.FixedZone(name, minutes*60)
}

// timeZoneKey holds the result of timeZone in the context of templates.
type timeZoneKey struct{}

// localTime returns t in the time zone of the page that is being rendered.
func localTime(ctx context.Context, t time.Time) time.Time {
	return t.In(ctx.Value(timeZoneKey{}).(*time.Location))
}

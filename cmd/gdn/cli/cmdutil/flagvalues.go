package cmdutil

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/alias"
	"github.com/guardyn-edge/guardyn/internal/text/duration"
)

// durationValue is a flag that accepts the same durations as files do.
type durationValue time.Duration

func DurationFlag(to *time.Duration, initial time.Duration) *durationValue {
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

// TextValue is a string flag whose help names the kind of value, such as PERCENT.
type TextValue struct {
	Text *string
	Kind string
}

func (v TextValue) Set(text string) error { *v.Text = text; return nil }

func (v TextValue) Type() string { return v.Kind }

func (v TextValue) String() string { return *v.Text }

const AliasResolversUsage = "comma-separated `ADDRESSES` of the resolvers for alias targets, instead of /etc/resolv.conf"

// AliasResolvers parses the value of --alias-resolvers or, if that is empty, of its variable.
func (a *Invocation) AliasResolvers(flag string) ([]netip.AddrPort, error) {
	servers, err := alias.ParseServers(SplitList(a.Setting(flag, EnvAliasResolvers, "")))
	if err != nil {
		return nil, fmt.Errorf("--alias-resolvers or %s: %w", EnvAliasResolvers, err)
	}
	return servers, nil
}

func SplitList(s string) []string {
	if strings.TrimSpace(s) == "" {
		return nil
	}
	items := strings.Split(s, ",")
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items
}

package servercmd

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxHTTPLimit is the highest value of a connection, request or tunnel limit.
const maxHTTPLimit = 1_000_000

// httpLimits reads the node's connection, request, tunnel and header limits.
func (a *Commands) httpLimits() (limits edgehost.HTTPLimits, err error) {
	for _, v := range []struct {
		name  string
		value *int
		min   int
	}{
		{cmdutil.EnvMaxConnections, &limits.Connections, 2},
		{cmdutil.EnvMaxRequests, &limits.Requests, 1},
		{cmdutil.EnvMaxZoneRequests, &limits.RequestsPerZone, 1},
		{cmdutil.EnvMaxTunnels, &limits.Tunnels, 1},
		{cmdutil.EnvMaxZoneTunnels, &limits.TunnelsPerZone, 1},
	} {
		text := a.Getenv(v.name)
		if text == "" {
			continue
		}
		n, invalid := strconv.Atoi(text)
		if invalid != nil || n < v.min || n > maxHTTPLimit {
			err = errors.Join(err, fmt.Errorf("%s must be a number from %d to %d, got %q", v.name, v.min, maxHTTPLimit, text))
		}
		*v.value = n
	}
	headerSize, sizeErr := a.headerSizeLimit()
	limits.HeaderSize = int(headerSize)
	return limits, errors.Join(err, sizeErr)
}

// headerSizeLimit returns 0 for the default.
func (a *Commands) headerSizeLimit() (zone.Size, error) {
	const least, most zone.Size = 8 << 10, 32 << 20
	text := a.Getenv(cmdutil.EnvMaxHeaderSize)
	if text == "" {
		return 0, nil
	}
	size, err := zone.ParseSize(text)
	if err != nil || size < least || size > most {
		return 0, fmt.Errorf("%s must be a size from %s to %s, got %q", cmdutil.EnvMaxHeaderSize, least, most, text)
	}
	return size, nil
}

// http3Port reads the port to advertise for HTTP/3. It returns 0 for the default, and -1 for off.
func (a *Commands) http3Port() (int, error) {
	text := a.Getenv(cmdutil.EnvHTTP3Port)
	switch n, err := strconv.ParseUint(text, 10, 16); {
	case text == "":
		return 0, nil
	case text == edgehost.Off:
		return -1, nil
	case err != nil || n == 0:
		return 0, fmt.Errorf("%s must be a port from 1 to 65535, or off, got %q", cmdutil.EnvHTTP3Port, text)
	default:
		return int(n), nil
	}
}

// maxDNSRate is the highest response rate that a node can measure.
const maxDNSRate = 100_000

// dnsRateLimit reads the response rate limit. It returns 0 for the default, and -1 for no limit.
func (a *Commands) dnsRateLimit() (int, error) {
	text := a.Getenv(cmdutil.EnvDNSRate)
	switch n, err := strconv.Atoi(text); {
	case text == "":
		return 0, nil
	case err != nil || n < 0 || n > maxDNSRate:
		return 0, fmt.Errorf("%s must be a number from 1 to %d, or 0 for no limit, got %q", cmdutil.EnvDNSRate, maxDNSRate, text)
	case n == 0:
		return -1, nil
	default:
		return n, nil
	}
}

func (a *Commands) http2Disabled() (bool, error) {
	switch text := a.Getenv(cmdutil.EnvHTTP2); text {
	case "", "on":
		return false, nil
	case edgehost.Off:
		return true, nil
	default:
		return false, fmt.Errorf("%s must be on or off, got %q", cmdutil.EnvHTTP2, text)
	}
}

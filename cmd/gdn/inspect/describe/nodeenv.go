package describe

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
)

// Names of the variables in a node's environment file.
const (
	EnvAPIURL         = "GUARDYN_API_URL"
	EnvPublicKeys     = "GUARDYN_CONFIG_PUBLIC_KEYS"
	EnvIdentities     = "GUARDYN_SECRET_IDENTITIES"
	EnvAllowedOrigins = "GUARDYN_ALLOWED_ORIGINS"
	EnvEdgeAddresses  = "GUARDYN_EDGE_ADDRESSES"
	EnvHTTPSListen    = "GUARDYN_HTTPS_LISTEN"
	EnvDNSListen      = "GUARDYN_DNS_LISTEN"
	EnvNodeToken      = "GUARDYN_NODE_TOKEN"
)

// plainValue matches the values that sh, systemd and Docker all read literally. The three have no
// quoting syntax in common.
var plainValue = regexp.MustCompile(`^[A-Za-z0-9_.,:/%@+\[\]-]*$`)

// NodeEnvironment returns every line of a new node's environment file except the token. Call it
// before creating the node, so that an error does not lose the token. Variables without a value are
// commented out.
func NodeEnvironment(apiURL string, fleet *client.NodeSettings, identities string, addresses []string) (string, error) {
	var b strings.Builder
	for _, v := range [][2]string{
		{EnvAPIURL, apiURL},
		{EnvPublicKeys, strings.Join(fleet.PublicKeys, ",")},
		{EnvIdentities, identities},
		{EnvAllowedOrigins, strings.Join(fleet.AllowedOrigins, ",")},
		{EnvEdgeAddresses, strings.Join(addresses, ",")},
		{EnvHTTPSListen, ":443"},
	} {
		line, err := EnvironmentLine(v[0], v[1])
		if err != nil {
			return "", err
		}
		b.WriteString(line)
	}
	if fleet.DNSOff {
		b.WriteString(EnvDNSListen + "=off\n")
	}
	return b.String(), nil
}

// EnvironmentLine formats one variable, as a comment if it has no value.
func EnvironmentLine(name, value string) (string, error) {
	switch {
	case value == "":
		return "#" + name + "=\n", nil
	case !plainValue.MatchString(value):
		return "", fmt.Errorf("%s contains a character that is unsafe in an environment file", name)
	}
	return name + "=" + value + "\n", nil
}

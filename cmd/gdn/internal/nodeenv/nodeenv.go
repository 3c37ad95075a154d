// Package nodeenv writes the environment file of a new node, for the CLI and the web console.
package nodeenv

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
)

// Names of the variables in the file.
const (
	APIURL         = "GUARDYN_API_URL"
	PublicKeys     = "GUARDYN_CONFIG_PUBLIC_KEYS"
	Identities     = "GUARDYN_SECRET_IDENTITIES"
	AllowedOrigins = "GUARDYN_ALLOWED_ORIGINS"
	EdgeAddresses  = "GUARDYN_EDGE_ADDRESSES"
	HTTPSListen    = "GUARDYN_HTTPS_LISTEN"
	DNSListen      = "GUARDYN_DNS_LISTEN"
	NodeToken      = "GUARDYN_NODE_TOKEN"
)

// plainValue matches the values that sh, systemd and Docker all read literally. The three have no
// quoting syntax in common.
var plainValue = regexp.MustCompile(`^[A-Za-z0-9_.,:/%@+\[\]-]*$`)

// Settings returns every line of the file except the token. Call it before creating the node, so
// that an error does not lose the token. Variables without a value are commented out.
func Settings(apiURL string, fleet *client.NodeSettings, identities string, addresses []string) (string, error) {
	var b strings.Builder
	for _, v := range [][2]string{
		{APIURL, apiURL},
		{PublicKeys, strings.Join(fleet.PublicKeys, ",")},
		{Identities, identities},
		{AllowedOrigins, strings.Join(fleet.AllowedOrigins, ",")},
		{EdgeAddresses, strings.Join(addresses, ",")},
		{HTTPSListen, ":443"},
	} {
		line, err := Line(v[0], v[1])
		if err != nil {
			return "", err
		}
		b.WriteString(line)
	}
	if fleet.DNSOff {
		b.WriteString(DNSListen + "=off\n")
	}
	return b.String(), nil
}

// Line formats one variable, as a comment if it has no value.
func Line(name, value string) (string, error) {
	switch {
	case value == "":
		return "#" + name + "=\n", nil
	case !plainValue.MatchString(value):
		return "", fmt.Errorf("%s contains a character that is unsafe in an environment file", name)
	}
	return name + "=" + value + "\n", nil
}

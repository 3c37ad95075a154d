package cli

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/standalone"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodejoin"
)

// sharedVariables decide how a node responds, so a new node takes them from an existing one. The others
// describe one machine, such as its memory, logs and addresses.
var sharedVariables = []string{
	envDefaultSite, envSitePorts, envAllowedFiles, envProxyProtocol, envHTTP2, envHTTP3Port,
	envDNSRate, envRateExempt, envVersionClients, envMetricsZones, envShutdownDelay, envDrainTimeout,
	envMaxHeaderSize, envMaxRequests, envMaxZoneRequests, envMaxTunnels, envMaxZoneTunnels,
}

// existingNodeSettings returns the variables in file or, without one, those of the standalone server
// on this machine. It returns nil if there is neither.
func existingNodeSettings(target apiTarget, file string) (values map[string]string, err error) {
	switch {
	case file != "":
		if values, err = standalone.ReadEnvFile(file, knownEnviron()); err != nil {
			return nil, fmt.Errorf("--settings-file: %w", err)
		}
	case target.dir != "":
		settings, err := standalone.ReadSettings(target.dir, serverEnviron())
		if err != nil {
			return nil, err
		}
		values = settings.Values()
		values[envDNSListen] = cmp.Or(values[envDNSListen], edgehost.Off)
	default:
		return nil, nil
	}
	values[envIdentities] = cmp.Or(values[envIdentities], target.identity)
	return values, nil
}

// sharedSettings returns the variables that a new node takes from an existing one.
func sharedSettings(existing map[string]string, dnsOff bool) map[string]string {
	shared := map[string]string{envHTTPSListen: ":443"}
	if dnsOff {
		shared[envDNSListen] = edgehost.Off
	}
	for name, value := range existing {
		switch {
		case slices.Contains(sharedVariables, name):
			shared[name] = value
		case name == envHTTPListen, name == envHTTPSListen, name == envDNSListen:
			shared[name] = portableListen(value)
		}
	}
	return shared
}

// portableListen removes the host from a listen address, unless every machine has that host.
func portableListen(address string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil || checkLoopback(address) == nil {
		return address
	}
	return ":" + port
}

// ownNodeSettings returns the variables of gdn edge that are set for this command.
func (a *app) ownNodeSettings() map[string]string {
	own := map[string]string{}
	alsoForNodes := []string{envAllowedOrigins, envAliasResolvers, envOTLPEndpoint}
	for _, name := range serverEnviron() {
		onlyForControl := slices.Contains(controlEnviron(), name) && !slices.Contains(alsoForNodes, name)
		if value, set := a.lookup(name); set && !onlyForControl {
			own[name] = value
		}
	}
	return own
}

// joinedSettings returns the variables of a node that got r from the control plane at address. Its own
// settings override the fleet's, except for the connection and the keys.
func joinedSettings(address string, key nodejoin.Key, r nodejoin.Response, own map[string]string) (map[string]string, error) {
	text, err := key.Decrypt(nodejoin.Settings, r.EncryptedSettings)
	if err != nil {
		return nil, fmt.Errorf("decrypt the fleet's settings: %w", err)
	}
	var shared map[string]string
	if err := json.Unmarshal(text, &shared); err != nil {
		return nil, fmt.Errorf("read the fleet's settings: %w", err)
	}
	values := map[string]string{envAllowedOrigins: strings.Join(r.AllowedOrigins, ",")}
	for name, value := range shared {
		if !slices.Contains(knownEnviron(), name) {
			return nil, fmt.Errorf("the fleet sets %s, which this build does not know; upgrade gdn on this server", name)
		}
		values[name] = value
	}
	maps.Copy(values, own)
	values[envAPIURL] = "https://" + address
	values[envAPITrust] = trustSigningKey
	values[envPublicKeys] = strings.Join(r.PublicKeys, ",")
	values[envNodeToken] = r.NodeToken
	if r.EncryptedIdentities == "" {
		return values, nil // a dry run
	}
	identities, err := key.Decrypt(nodejoin.Identities, r.EncryptedIdentities)
	if err != nil {
		return nil, fmt.Errorf("decrypt the fleet's identity: %w", err)
	}
	values[envIdentities] = cmp.Or(string(identities), own[envIdentities])
	return values, nil
}

// fleetSettings returns the variables that gdn join keeps up to date. A control plane cannot set others.
func fleetSettings(r nodejoin.Response) map[string]string {
	fleet := map[string]string{envAllowedOrigins: strings.Join(r.AllowedOrigins, ",")}
	for _, name := range sharedVariables {
		if value, known := r.Settings[name]; known {
			fleet[name] = value
		}
	}
	return fleet
}

// mergeSettings returns a node's new values for the fleet's variables. base holds the fleet's values at the
// last update, so whatever differs from it is the node's own choice, and stays. For example, if an
// allow-list was A in the fleet, is A,X on the node and has become B in the fleet, the result is B,X.
func mergeSettings(node, base, fleet map[string]string) map[string]string {
	merged := maps.Clone(fleet)
	for name, value := range fleet {
		switch {
		case name == envAllowedOrigins, name == envAllowedFiles:
			ofFleet := slices.Concat(splitList(base[name]), splitList(value))
			own := slices.DeleteFunc(splitList(node[name]), func(entry string) bool { return slices.Contains(ofFleet, entry) })
			merged[name] = strings.Join(slices.Concat(splitList(value), own), ",")
		case node[name] != base[name]:
			merged[name] = node[name]
		}
	}
	return merged
}

package alias

import "net/netip"

// SystemServers returns the resolvers that this machine is configured to use.
func SystemServers() ([]netip.AddrPort, error) { return readResolvConf("/etc/resolv.conf") }

package edgehost

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/web"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// Sites holds the operator's choices about the sites that a node serves beyond their own names and the
// usual ports.
type Sites struct {
	// Default (GUARDYN_DEFAULT_SITE) is the DefaultSite of web.Config.
	Default string
	// Ports (GUARDYN_SITE_PORTS) are opened on the address of the node's HTTP or HTTPS listener.
	Ports []SitePort
}

// A SitePort is a further TCP port that serves only one site.
type SitePort struct {
	Host, Port string
	TLS        bool
}

// ParseSiteHost returns the normal form of a name that one site serves.
func ParseSiteHost(text string) (string, error) {
	host, err := site.ParseHost(text)
	if err == nil && host.IsWildcard() {
		err = errors.New("the host cannot be a wildcard; write one of the names that it covers")
	}
	return host.String(), err
}

// ParseSitePort parses a URL such as https://admin.example.com:8443.
func ParseSitePort(text string) (SitePort, error) {
	errSyntax := errors.New("write the site's URL with its port, such as http://admin.example.com:8080 or https://admin.example.com:8443")
	u, err := url.Parse(text)
	if err != nil {
		return SitePort{}, errSyntax
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	knownScheme := u.Scheme == "http" || u.Scheme == "https"
	onlyAuthority := strings.EqualFold(strings.TrimSuffix(text, "/"), u.Scheme+"://"+u.Host)
	if err != nil || port == 0 || !knownScheme || !onlyAuthority {
		return SitePort{}, errSyntax
	}
	host, err := ParseSiteHost(u.Hostname())
	return SitePort{Host: host, Port: strconv.FormatUint(port, 10), TLS: u.Scheme == "https"}, err
}

func (c EdgeConfig) listenForSites(server *web.Server) error {
	for _, p := range c.Sites.Ports {
		usual := c.HTTPAddr
		if p.TLS {
			usual = cmp.Or(c.HTTPSAddr, usual)
		}
		ip, _, _ := net.SplitHostPort(usual) // it has been bound
		address := net.JoinHostPort(ip, p.Port)
		l, err := c.listen("site", address)
		if err != nil {
			return fmt.Errorf("listen for site %s on %s: %w", p.Host, address, err)
		}
		server.AdoptSitePort(l, p.Host, p.TLS)
	}
	return nil
}

package zoneimport

import (
	"bufio"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
)

// maxConverted limits the zone file text that record sets expand to.
const maxConverted = 64 << 20

// recordSet is a record set of the Route 53 or Cloud DNS API.
type recordSet struct {
	Name, Type string
	TTL        *uint32

	// Route 53
	ResourceRecords                                      []struct{ Value string }
	AliasTarget                                          *struct{ DNSName string }
	Failover, Region, SetIdentifier                      string
	HealthCheckID, TrafficPolicyInstanceID               string
	Weight                                               *uint32
	MultiValueAnswer                                     bool
	GeoLocation, GeoProximityLocation, CidrRoutingConfig *struct{}

	// Cloud DNS
	Rrdatas       []string
	RoutingPolicy *cloudPolicy `yaml:"routingPolicy"`
}

type cloudPolicy struct {
	Geo, Wrr      *struct{ Items []cloudItem }
	PrimaryBackup *struct {
		PrimaryTargets cloudTargets `yaml:"primaryTargets"`
	} `yaml:"primaryBackup"`
}

type cloudItem struct {
	Rrdatas              []string
	Weight               float64
	HealthCheckedTargets cloudTargets `yaml:"healthCheckedTargets"`
}

type cloudTargets struct {
	ExternalEndpoints     []string `yaml:"externalEndpoints"`
	InternalLoadBalancers []struct {
		IPAddress string `yaml:"ipAddress"`
	} `yaml:"internalLoadBalancers"`
}

// active returns the policy's name and the values that it serves while all targets are healthy.
func (p *cloudPolicy) active() (name string, values []string) {
	var items []cloudItem
	switch {
	case p.Geo != nil:
		name, items = "geolocation", p.Geo.Items
	case p.Wrr != nil:
		name, items = "weighted round robin", p.Wrr.Items
	case p.PrimaryBackup != nil:
		name, items = "failover", []cloudItem{{HealthCheckedTargets: p.PrimaryBackup.PrimaryTargets}}
	}
	weighted := slices.ContainsFunc(items, func(i cloudItem) bool { return i.Weight > 0 })
	for _, item := range items {
		if weighted && item.Weight == 0 {
			continue
		}
		values = append(append(values, item.Rrdatas...), item.HealthCheckedTargets.ExternalEndpoints...)
		for _, balancer := range item.HealthCheckedTargets.InternalLoadBalancers {
			values = append(values, balancer.IPAddress)
		}
	}
	return name, values
}

// routingComment returns the Route 53 routing policy as cli53 writes it. id identifies the set.
func (s *recordSet) routingComment(id int) string {
	var policy string
	switch {
	case s.Failover != "":
		policy = fmt.Sprintf("FAILOVER failover=%q", s.Failover)
	case s.Weight != nil:
		policy = fmt.Sprintf("WEIGHTED weight=%d", *s.Weight)
	case s.Region != "":
		policy = "LATENCY"
	case s.GeoLocation != nil:
		policy = "GEOLOCATION"
	case s.GeoProximityLocation != nil:
		policy = "GEOPROXIMITY"
	case s.CidrRoutingConfig != nil:
		policy = "CIDR"
	case s.MultiValueAnswer:
		policy = "MULTIVALUE"
	case s.SetIdentifier != "":
		policy = "UNKNOWN"
	default:
		return ""
	}
	if s.HealthCheckID != "" {
		policy += " healthCheckId=set"
	}
	return fmt.Sprintf(" ; AWS routing=%s identifier=%d", policy, id)
}

// converter writes record sets as a zone file, so that all formats share one parser.
type converter struct {
	text     *bufio.Writer
	size     int   // of text
	lines    []int // the original line of each line of text
	provider string
	warnings []zone.LineWarning
}

func (c *converter) warn(line int, format string, args ...any) {
	if len(c.warnings) <= MaxWarnings {
		c.warnings = append(c.warnings, zone.LineWarning{Line: line, Code: "routing_policy", Message: fmt.Sprintf(format, args...)})
	}
}

func (c *converter) add(line int, s *recordSet) error {
	if s.Name == "" || s.Type == "" {
		return errors.New("it has no name or no type")
	}
	if _, err := zone.ParseRRType(s.Type); err != nil {
		return fmt.Errorf("the type %.80q is not known", s.Type)
	}
	kind, values := "IN "+s.Type, s.Rrdatas
	if s.RoutingPolicy != nil {
		var policy string
		policy, values = s.RoutingPolicy.active()
		c.warn(line, "%.255q has a %s routing policy, which is not supported: every client gets all its active "+
			"records, and standbys are left out; for HTTP, use a load balancer", s.Name, policy)
	}
	if c.provider = "google"; values == nil {
		c.provider, s.Name = "route53", fromOctal(s.Name)
	}
	for _, r := range s.ResourceRecords {
		values = append(values, fromOctal(r.Value))
	}
	if s.AliasTarget != nil {
		if s.AliasTarget.DNSName == "" || strings.ContainsAny(s.AliasTarget.DNSName, " \t;\"()") {
			return errors.New("the alias target is not a host name")
		}
		kind, values, s.TTL = "AWS ALIAS "+s.Type, []string{fromOctal(s.AliasTarget.DNSName)}, new(zone.DefaultTTL)
	}
	if s.TrafficPolicyInstanceID != "" {
		c.warn(line, "left out %.255q: a Route 53 traffic policy is not supported; add its records, or a load balancer for HTTP", s.Name)
		return nil
	}
	if len(values) == 0 || s.TTL == nil {
		return errors.New("it has no values or no TTL")
	}
	if len(c.lines) == 0 {
		_, _ = c.text.WriteString("$ORIGIN .\n") // both APIs treat a name without a final dot as absolute
		c.lines = append(c.lines, line)
	}
	comment := s.routingComment(len(c.lines))
	for _, value := range values {
		record := fmt.Sprintf(`"%s" %d %s %s%s`, dns.Fqdn(s.Name), *s.TTL, kind, strings.TrimSpace(value), comment)
		if _, depth := scanLine(record); depth != 0 || strings.ContainsAny(record, "\r\n") {
			return errors.New("a value has a line break or an unmatched parenthesis")
		}
		if c.size += len(record) + 1; c.size > maxConverted {
			return fmt.Errorf("the records exceed %d MiB", maxConverted>>20)
		}
		c.lines = append(c.lines, line)
		if _, err := c.text.WriteString(record + "\n"); err != nil {
			return err
		}
	}
	return nil
}

var octalEscape = regexp.MustCompile(`\\\\|\\[0-3][0-7][0-7]`)

// fromOctal converts Route 53's octal escapes to those of a zone file. It writes printable
// characters as \X, which the parser cannot mistake for octal.
func fromOctal(s string) string {
	return octalEscape.ReplaceAllStringFunc(s, func(escape string) string {
		switch n, err := strconv.ParseUint(escape[1:], 8, 8); {
		case err != nil:
			return escape
		case '0' <= n && n <= '9':
			return string(rune(n))
		case '#' < n && n <= '~':
			return `\` + string(rune(n))
		default:
			return fmt.Sprintf(`\%03d`, n)
		}
	})
}

package doctor_test

import (
	"strings"
	"testing"
)

func TestTargetsAreFollowed(t *testing.T) {
	withSite(t, func(s *site) {
		s.dns.add("mx.example.net. A 198.51.100.25")
		for _, record := range []string{
			"shop CNAME gone.example.com.", "key TXT text", "s1._domainkey CNAME key.example.com.", "blog CNAME www.example.com.",
			"@ MX '10 typo.example.net.'", "good MX '10 mx.example.net.'", "web MX '10 www.example.com.'", "box MX '10 ns1.example.com.'", "null MX '0 .'",
		} {
			s.gdn("record add example.com " + record)
		}
		s.publish()
		for _, c := range []struct {
			name, want string
			exit       int
		}{
			{"shop.", "gone.example.com, which does not exist", 1},
			{"s1._domainkey.", "may have other records", 0},
			{"", "typo.example.net has no address", 1},
			{"", "no site for it", 1},
			{"good.", "lead to addresses", 0},
			{"web.", "accept no mail", 0},
			{"box.", "lead to addresses", 0},
			{"null.", "record of type MX", 0},
		} {
			exit, out, _ := s.try("doctor " + c.name + "example.com --json --resolver " + resolverAddress)
			if exit != c.exit || !strings.Contains(out, c.want) {
				s.t.Errorf("%s: got exit %d, want %d and %q:\n%s", c.name, exit, c.exit, c.want, out)
			}
		}
	})
}

package build

import "github.com/guardyn-edge/guardyn/snapshot"

// certificateWarnings warns of the managed hosts in changed zones that will get no certificate.
func (s *Builder) certificateWarnings(saved *Saved, pending []snapshot.SelectedZone) (warnings []snapshot.Problem) {
	obstacles := s.certificates.Obstacles(saved.Nodes)
	for _, z := range pending {
		if z.Served == nil {
			continue
		}
		for _, o := range obstacles(z.Served) {
			warnings = append(warnings, snapshot.Problem{Zone: z.Name(), Object: "TLS host " + o.Host.String(), Code: o.Code, Message: o.Message})
		}
	}
	return warnings
}

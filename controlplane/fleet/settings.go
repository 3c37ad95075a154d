package fleet

import "github.com/guardyn-edge/guardyn/controlplane/model"

// NodeSettings holds the public settings that a node must share with its control plane.
type NodeSettings struct {
	PublicKeys      []string
	AllowedOrigins  []string
	SecretRecipient string
}

// NodeSettings returns the settings for a new node. The caller must be an operator.
func (s *Nodes) NodeSettings(p model.Principal) (NodeSettings, error) {
	if err := model.RequireOperator(p); err != nil {
		return NodeSettings{}, err
	}
	return s.Settings(), nil
}

// Settings is like NodeSettings, for a caller that is already authorised.
func (s *Nodes) Settings() NodeSettings {
	out := NodeSettings{SecretRecipient: s.secretRecipient}
	for _, key := range s.keys.Trusted.Keys() {
		out.PublicKeys = append(out.PublicKeys, key.String())
	}
	for _, prefix := range s.allowedOrigins {
		out.AllowedOrigins = append(out.AllowedOrigins, prefix.String())
	}
	return out
}

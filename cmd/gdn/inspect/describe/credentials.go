package describe

import (
	"cmp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
)

// IsBootstrapToken reports whether c is the token that was created with the control plane.
func IsBootstrapToken(c client.Credential) bool {
	return c.Kind == client.CredentialToken && c.Name == "bootstrap" && c.IssuedBy == "" && c.Operator
}

// CredentialOrigin says where a credential came from.
func CredentialOrigin(c client.Credential) string {
	by := ""
	if c.IssuedBy != "" {
		by = " by " + c.IssuedBy
	}
	switch {
	case IsBootstrapToken(c):
		return "created with the control plane; local gdn commands may use it"
	case c.Kind == client.CredentialTSIGKey:
		return "added to " + c.Zone
	case c.Via == "oidc":
		return "single sign-on"
	case c.Via == "token":
		return "the token " + c.Name
	case c.Via == "invitation":
		return "an invitation" + by
	case c.Via == "recovery":
		return "a recovery link" + by
	case c.Via == "" && by == "":
		return "not recorded"
	case c.Via == "":
		return "issued" + by
	}
	origin := "a passkey"
	if c.Via == "device" {
		origin = "a device link"
	}
	if by != "" {
		origin += ", after a link" + by
	}
	return origin
}

// CredentialReach says where a credential acts.
func CredentialReach(c client.Credential) string {
	if c.Operator {
		return "operator"
	}
	return cmp.Or(strings.Join(c.Workspaces, ", "), "no workspace")
}

// HasOtherEditors reports whether an entry published edits that someone other than its author saved.
func HasOtherEditors(e *client.TimelineEntry) bool {
	return slices.ContainsFunc(e.Editors, func(editor string) bool { return editor != e.Author })
}

// Package advice names the actions that fix problems, and says who can perform them. The CLI shows an
// action as a command, and the web console as a link to a page.
package advice

// Action is something that a user can do with both the CLI and the console.
type Action string

// The actions.
const (
	None Action = ""

	Publish Action = "publish"
	Discard Action = "discard"
	Undo    Action = "undo"
	Prove   Action = "prove"

	AddSite       Action = "add_site"
	EditSite      Action = "edit_site"
	EditRecords   Action = "edit_records"
	EditRules     Action = "edit_rules"
	EditPools     Action = "edit_pools"
	EditFunctions Action = "edit_functions"
	EditSettings  Action = "edit_settings"
	EditTLS       Action = "edit_tls"
	EditDNSSEC    Action = "edit_dnssec"
	EditConsents  Action = "edit_consents"

	ShowChanges     Action = "show_changes"
	ShowDNSSEC      Action = "show_dnssec"
	ShowEvents      Action = "show_events"
	ShowSecondaries Action = "show_secondaries"
	ShowTLS         Action = "show_tls"
	TestRules       Action = "test_rules"

	GrantOrigin Action = "grant_origin"
	ShowNodes   Action = "show_nodes"
)

// Rights is what a user may do in a workspace.
type Rights struct {
	Edit, Publish, Operator bool
	// AdminsPublish means that the workspace's admins may publish, whether or not the user is one.
	AdminsPublish bool
}

// Performer returns whom the user must ask for an action, such as "an operator". It returns "" if they
// can perform it themselves.
func (r Rights) Performer(a Action) string {
	switch a {
	case None, ShowChanges, ShowDNSSEC, ShowEvents, ShowSecondaries, ShowTLS, TestRules:
		return ""
	case GrantOrigin, ShowNodes:
		return unless(r.Operator, "an operator")
	case Publish, Undo, EditDNSSEC:
		if r.AdminsPublish {
			return unless(r.Publish, "an admin")
		}
		return unless(r.Publish, "an operator")
	}
	return unless(r.Edit, "an editor")
}

func unless(allowed bool, performer string) string {
	if allowed {
		return ""
	}
	return performer
}

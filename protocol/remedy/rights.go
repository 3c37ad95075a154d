package remedy

// Permission is what an action needs.
type Permission string

// The permissions.
const (
	MayRead    Permission = "read"
	MayEdit    Permission = "edit"
	MayPublish Permission = "publish"
	MayOperate Permission = "operate"
)

// Rights is what a user may do in a workspace.
type Rights struct {
	Edit, Publish, Operator bool
	// AdminsPublish means that the workspace's admins may publish, whether or not the user is one.
	AdminsPublish bool
	// Review means that the workspace requires a second person, so the user cannot publish an own edit.
	Review bool
	// Outsider marks an operator whose token belongs to another workspace.
	Outsider bool
}

// Performer returns whom the user must ask for an action, such as "an operator". It returns "" if they
// can perform it themselves.
func (r Rights) Performer(a Action) string {
	switch a.Page().Needs {
	case MayRead:
		return unless(!r.Outsider, "a member of the zone's workspace")
	case MayEdit:
		if r.Outsider {
			return "an editor of the zone's workspace"
		}
		return unless(r.Edit, "an editor")
	case MayPublish:
		if r.AdminsPublish {
			return unless(r.Publish, "an admin")
		}
		return unless(r.Publish, "an operator")
	case MayOperate:
		return unless(r.Operator, "an operator")
	}
	return ""
}

func unless(allowed bool, performer string) string {
	if allowed {
		return ""
	}
	return performer
}

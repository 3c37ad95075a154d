package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// Reasons for refusing a user whom an identity provider has authenticated. They wrap ErrForbidden.
var (
	ErrIdentityEmail  = fmt.Errorf("sign-in %w: the identity provider sent no verified email address", model.ErrForbidden)
	ErrIdentityTaken  = fmt.Errorf("sign-in %w: the email address belongs to another identity; contact an operator", model.ErrForbidden)
	ErrIdentityNoRole = fmt.Errorf("sign-in %w: the account has no role; ask a workspace admin to add it", model.ErrForbidden)
	// ErrIdentityOperator has the text of ErrIdentityTaken, so that it does not reveal an operator.
	ErrIdentityOperator = fmt.Errorf("%w", ErrIdentityTaken)
)

// Identity is a user whom an identity provider has authenticated. Issuer and Subject identify them.
type Identity struct {
	Issuer, Subject string
	// Email must be verified or empty. It is used only at the first sign-in.
	Email  string
	Groups []string
}

// GroupRole gives the members of a group a role in a workspace, or operator rights.
type GroupRole struct {
	Group     string
	Operator  bool
	Workspace string // name or ID
	Role      model.Role
}

// ParseGroupRoles parses entries of the form GROUP=operator or GROUP=ROLE@WORKSPACE. Semicolons
// separate them, because LDAP group names contain commas.
func ParseGroupRoles(text string) (roles []GroupRole, err error) {
	for entry := range strings.SplitSeq(text, ";") {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		i := strings.LastIndexByte(entry, '=')
		role, workspace, scoped := strings.Cut(entry[i+1:], "@")
		group, role, workspace := strings.TrimSpace(entry[:max(i, 0)]), strings.TrimSpace(role), strings.TrimSpace(workspace)
		switch {
		case i > 0 && role == "operator" && !scoped:
			roles = append(roles, GroupRole{Group: group, Operator: true})
		case i > 0 && model.RoleRank(model.Role(role)) > 0 && workspace != "":
			roles = append(roles, GroupRole{Group: group, Workspace: workspace, Role: model.Role(role)})
		default:
			return nil, fmt.Errorf("invalid entry %q: write GROUP=operator or GROUP=ROLE@WORKSPACE, where ROLE is viewer, editor or admin", entry)
		}
	}
	return roles, nil
}

// Grants holds the rights that follow from an identity's groups.
type Grants struct {
	Operator bool                  `json:"operator,omitzero"`
	Roles    map[string]model.Role `json:"roles,omitempty"` // by workspace ID
}

// SignInIdentity updates a user's roles from their groups and returns the secret of a new session.
// The caller must have verified the identity.
func (c *Sessions) SignInIdentity(ctx context.Context, id Identity, mapping []GroupRole, from string) (string, error) {
	return c.signInIdentity(ctx, id, mapping, from, c.store.SyncIdentity)
}

// SignInAssumed is like SignInIdentity, but the provider has not verified id.Email. The address
// therefore never leads to operator rights; only a mapped group does.
func (c *Sessions) SignInAssumed(ctx context.Context, id Identity, mapping []GroupRole, from string) (string, error) {
	secret, err := c.signInIdentity(ctx, id, mapping, from, c.people.SyncAssumedIdentity)
	if errors.Is(err, ErrIdentityOperator) {
		c.log.Warn("refused a sign-in with an operator's address, because the provider has not verified it",
			"issuer", id.Issuer, "subject", id.Subject, "email", id.Email)
	}
	return secret, err
}

type syncFunc func(ctx context.Context, issuer, subject string, u model.User, g Grants, a model.AuditEntry) (model.User, error)

func (c *Sessions) signInIdentity(ctx context.Context, id Identity, mapping []GroupRole, from string, sync syncFunc) (string, error) {
	if id.Issuer == "" || id.Subject == "" {
		return "", model.ErrUnauthenticated
	}
	grants, err := c.grants(ctx, id.Groups, mapping)
	if err != nil {
		return "", err
	}
	email, _ := parseEmail(id.Email) // a known identity needs no address
	if strings.ContainsFunc(id.Email, func(c rune) bool { return c > unicode.MaxASCII && unicode.ToLower(c) <= unicode.MaxASCII }) {
		email = "" // the Kelvin sign, for example, would match another user's "k"
	}
	a := c.audit.Entry(model.Principal{From: from}, "", "identity.sync", email)
	a.Detail = model.AuditDetail(map[string]any{"issuer": id.Issuer, "subject": id.Subject, "after": grants})
	u, err := sync(ctx, id.Issuer, id.Subject, model.User{ID: model.NewID(), Email: email, CreatedAt: a.At}, grants, a)
	if err != nil {
		return "", err
	}
	workspaces, err := c.store.UserWorkspaces(ctx, u.ID)
	if err != nil || len(workspaces) == 0 && !u.Operator {
		return "", cmp.Or(err, ErrIdentityNoRole)
	}
	pending, err := c.unaccepted(ctx, u.ID)
	if err != nil {
		return "", err
	}
	return c.create(ctx, model.Principal{UserID: u.ID, Email: u.Email, From: from, Workspace: firstWorkspace(u, workspaces, grants, pending)}, "oidc", false)
}

// unaccepted returns the IDs of the workspaces that a user may never have agreed to. Their admins may have
// accepted the invitation themselves.
func (c *Sessions) unaccepted(ctx context.Context, userID string) (ids []string, _ error) {
	pending, err := c.people.PendingInvitations(ctx, "", userID)
	for _, v := range pending {
		ids = append(ids, v.Workspace)
	}
	if err != nil {
		return ids, err
	}
	account, err := c.logins.Account(ctx, userID)
	for _, w := range account.Workspaces {
		if slices.ContainsFunc(account.Logins, func(l Login) bool { return !l.Everywhere && l.opens(w.ID) }) {
			ids = append(ids, w.ID)
		}
	}
	return ids, err
}

// firstWorkspace chooses the workspace that a session opens in. Any admin can enrol an unused
// address, so it avoids a workspace that the user has not accepted.
func firstWorkspace(u model.User, all []SessionWorkspace, g Grants, unaccepted []string) string {
	i := slices.IndexFunc(all, func(w SessionWorkspace) bool { return g.Roles[w.ID] != "" })
	if i < 0 {
		i = slices.IndexFunc(all, func(w SessionWorkspace) bool { return !slices.Contains(unaccepted, w.ID) })
	}
	if i < 0 && u.Operator {
		return ""
	}
	return all[max(i, 0)].ID
}

// grants returns the highest role that the groups have in each workspace.
func (c *Sessions) grants(ctx context.Context, groups []string, mapping []GroupRole) (Grants, error) {
	g := Grants{Roles: map[string]model.Role{}}
	for _, m := range mapping {
		if !slices.Contains(groups, m.Group) {
			continue
		}
		if m.Operator {
			g.Operator = true
			continue
		}
		switch w, err := c.workspaces.Find(ctx, m.Workspace); {
		case errors.Is(err, model.ErrNotFound):
			c.log.Warn("a group is mapped to an unknown workspace", "group", m.Group, "workspace", m.Workspace)
		case err != nil:
			return g, err
		case model.RoleRank(m.Role) > model.RoleRank(g.Roles[w.ID]):
			g.Roles[w.ID] = m.Role
		}
	}
	return g, nil
}

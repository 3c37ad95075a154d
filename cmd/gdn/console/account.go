package console

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	accounts "github.com/guardyn-edge/guardyn/controlplane/access"
)

// personal reports whether the session began with a person's link or a passkey.
func (r *request) personal() bool { return accounts.IsPersonal(r.secret) }

// confined reports whether that link came from a workspace's admin.
func (r *request) confined() bool { return r.personal() && r.user.Delegated }

// showAccount lets a person manage what can act as them.
func showAccount(r *request) error {
	switch {
	case r.posted("passkey-options") && r.personal():
		return r.sendPasskeyOptions(r.registration, r.secret)
	case r.act("passkey", func() error { return r.addPasskey(cmp.Or(strings.TrimSpace(r.PostForm.Get("name")), "Passkey")) }):
		return r.redirect(r.self(), "The passkey is added. Use it to sign in from now on.")
	case r.endedCredential():
		return r.redirect(r.self(), credentialEnded)
	case r.act("device", r.showDeviceLink), r.act("link", r.showOwnInvitation):
		return nil
	}
	account := new(client.Account)
	if r.user.Scope == nil {
		var err error
		if account, err = r.api.Account(r.ctx, r.user.Email); err != nil {
			return err
		}
	}
	return r.page("Your account", accountPage(r, account))
}

func (r *request) showDeviceLink() error {
	l, err := r.server.sessions.DeviceLink(r.ctx, r.secret, r.remoteHost())
	if err != nil {
		return err
	}
	return r.page("Add a device", deviceLinkPage(r.linkURL(link("/sign-in", "code", l.Code))))
}

// showOwnInvitation lets the holder of a token sign in as themselves.
func (r *request) showOwnInvitation() error {
	l, err := pick(r.can(operator), r.api.InviteUser, r.api.InviteMember)(r.ctx, r.user.Email)
	if err != nil {
		return err
	}
	return r.page("Your account", ownLinkPage(r.linkURL(l.URL)))
}

func ofKind(all []client.Credential, kind string) []client.Credential {
	return slices.DeleteFunc(slices.Clone(all), func(c client.Credential) bool { return c.Kind != kind })
}

// linkURL returns a path, or a URL from the in-process API, at the console's own address.
func (r *request) linkURL(to string) string {
	u, _ := url.Parse(to) // Guardyn has built it
	address := r.origin() + u.RequestURI()
	return pick(r.server.config.URL == "", describe.PasskeyURL(address), address)
}

// onward is a button that leads on from a page with a secret.
type onward struct{ url, text string }

// createLink is a method of the client that issues an invitation or a recovery link.
type createLink func(ctx context.Context, email string) (*client.ConsoleLink, error)

// showedLink handles the buttons that issue a person's links, and reports whether it has responded.
func (r *request) showedLink(invite, recovery createLink, email string, next onward) bool {
	return r.act("invite", func() error { return r.showInvitation(invite, email, next) }) ||
		r.act("link", func() error {
			l, err := recovery(r.ctx, email)
			if err != nil {
				return err
			}
			return r.page("Recovery link", recoveryLinkPage(r, email, l, next))
		})
}

func (r *request) showInvitation(invite createLink, email string, next onward) error {
	l, err := invite(r.ctx, email)
	if err != nil {
		return err
	}
	return r.page("Invitation", invitationLinkPage(r, email, l, next))
}

// welcome follows the addition of a person. It responds with an invitation unless they need none.
func (r *request) welcome(invite createLink, email string, next onward) error {
	if r.can(operator) { // an admin may not know whether they sign in elsewhere
		account, err := r.api.Account(r.ctx, email)
		if err != nil {
			return err
		}
		signsIn := account.Has(client.CredentialPasskey) || account.Has(client.CredentialIdentity)
		if signsIn && !account.AwaitsInvitation() {
			return r.redirect(next.url, "The role works at once, and they sign in as before.")
		}
	}
	err := r.showInvitation(invite, email, next)
	switch {
	case hasCode(err, "sso_required"):
		return r.redirect(next.url, "They are added, and use single sign-on.")
	case hasCode(err, "signed_up"):
		return r.redirect(next.url, "The role works at once, and they sign in as before.")
	case isStatus(err, http.StatusForbidden):
		return r.redirect(next.url, "They are added, but got no link. "+r.explain(err).Detail)
	}
	return err
}
